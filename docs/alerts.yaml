# Rules for Prometheus: what somebody should be woken up for, and what should be looked at in the morning.
groups:
  - name: weir
    rules:
      - alert: WeirLagGrows
        expr: sum by (app) (weir_lag_records) > 10000 and sum by (app) (deriv(weir_lag_records[10m])) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.app }} falls behind: {{ $value }} records"
          description: "Look who holds it back with streamrun tasks; start more instances, or see why commits are slow."
      - alert: WeirNothingCommitted
        expr: sum by (app) (rate(weir_commits_total[5m])) == 0 and sum by (app) (weir_lag_records) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.app }} has records to process and commits nothing"
          description: "See the instances' logs and /readyz; streamrun txn list shows transactions that block readers."
      - alert: WeirDatabaseBehind
        expr: >-
          sum by (app, operator) (weir_database_lag_records) > 0
          unless on (app, operator) sum by (app, operator) (changes(weir_database_written_seconds[10m])) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "the database of {{ $labels.operator }} in {{ $labels.app }} takes nothing, and {{ $value }} records wait for it"
          description: "The instances' logs and /readyz say why. Nothing is lost: it is written once the database takes it."
      - alert: WeirWatermarkStandsStill
        expr: >-
          min by (app, task) (delta(weir_task_watermark_seconds[15m])) == 0
          and on (app) sum by (app) (rate(weir_records_in_total[15m])) > 0
          unless on (app, task) min by (app, task) (weir_input_idle) == 1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "event time stands still in task {{ $labels.task }} of {{ $labels.app }}: no window of it closes"
          description: "One input partition holds it: streamrun tasks names it. A partition without records needs an idle timeout."
      - alert: WeirTasksNotRunning
        expr: sum by (app) (weir_tasks{state="assigned"}) - sum by (app) (weir_tasks{state="running"}) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} tasks of {{ $labels.app }} do not run"
          description: "They are being restored if weir_restore_remaining_records falls; else see the instances' logs."
      - alert: WeirAborts
        expr: sum by (app) (increase(weir_aborts_total[15m])) > 10
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.app }} aborted {{ $value }} intervals in a quarter of an hour"
          description: "Nothing is lost or doubled, but work is done again. Brokers may be slow or restarting."
      - alert: WeirDeadLetters
        expr: sum by (app, topic) (increase(weir_dead_letters_total[15m])) > 0
        labels: {severity: warn}
        annotations:
          summary: "{{ $value }} records of {{ $labels.app }} became dead letters in {{ $labels.topic }}"
          description: "streamrun dlq list shows them; mend what they failed of, then streamrun dlq redrive."
      - alert: WeirDeadLettersGrowOld
        expr: max by (app, topic) (weir_dead_letter_oldest_seconds) > 86400
        labels: {severity: warn}
        annotations:
          summary: "dead letters have been open in {{ $labels.topic }} for more than a day"
          description: "Redrive or purge them before the topic's retention deletes them."
      - alert: WeirLateRecords
        # The counter appears with the first drop, which increase() alone would miss.
        expr: >-
          sum by (app, operator) (increase(weir_records_dropped_total{reason="late"}[15m]) > 0
          or (weir_records_dropped_total{reason="late"} unless weir_records_dropped_total{reason="late"} offset 15m)) > 0
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.operator }} of {{ $labels.app }} dropped {{ $value }} late records"
          description: "Raise the grace period or the watermark's bound. streamrun status shows whether a watermark is in the future."
      - alert: WeirWatermarkInFuture
        expr: min by (app, task, topic) (weir_input_watermark_delay_seconds) < -86400
        labels: {severity: page}
        annotations:
          summary: "the watermark of {{ $labels.topic }} in task {{ $labels.task }} of {{ $labels.app }} is more than a day ahead"
          description: "New records are late. The log names the record that caused it; set watermark.Strategy.MaxAhead and reset the app."
      - alert: WeirRecordsDropped
        expr: sum by (app, operator, reason) (increase(weir_records_dropped_total{reason!="late"}[15m])) > 0
        labels: {severity: warn}
        annotations:
          summary: "{{ $labels.operator }} of {{ $labels.app }} dropped {{ $value }} records: {{ $labels.reason }}"
          description: "Give the stream a dead-letter topic to keep them."
