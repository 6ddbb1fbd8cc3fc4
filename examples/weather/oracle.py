#!/usr/bin/env python3
"""Computes the expected join of flights with weather, airlines and airports, independently of Weir and Go.

    ./oracle.py ../flights/data/flights-2013-01.csv.gz
    ./oracle.py --answers testdata/answers.json

Each departed flight is joined with its airport's latest observation at or before the scheduled departure
(time_hour + minute minutes). On ties, the last observation in the file wins. No flight was delayed by more than 22 hours,
so none is late with a one-day grace period. Airlines and destinations are looked up by code; some destinations are not
listed. Only the Python 3 standard library is required.
"""

import argparse
import bisect
import csv
import datetime
import gzip
import hashlib
import io
import json
import pathlib

HERE = pathlib.Path(__file__).parent


def rows(path):
    with io.TextIOWrapper(gzip.open(path), "utf-8", newline="") as lines:
        yield from csv.DictReader(lines)


def millis(hour):
    return int(datetime.datetime.fromisoformat(hour.replace("Z", "+00:00")).timestamp()) * 1000


def observations():
    """Returns, per airport, the sorted observation times and a dict from time to temperature."""
    at = {}
    for row in rows(HERE / "data" / "weather-2013.csv.gz"):
        at.setdefault(row["origin"], {})[millis(row["time_hour"])] = row["temp"]
    return {airport: (sorted(times), times) for airport, times in at.items()}


def answer(path):
    weather, lines, without, nowhere = observations(), [], 0, 0
    airlines = {row["carrier"]: row["name"] for row in rows(HERE / "data" / "airlines.csv.gz")}
    airports = {row["faa"]: f"{row['name']} ({row['tzone']})" for row in rows(HERE / "data" / "airports.csv.gz")}
    for row in rows(path):
        if row["dep_delay"] == "NA":
            continue
        scheduled = millis(row["time_hour"]) + int(row["minute"]) * 60_000
        times, temps = weather[row["origin"]]
        i = bisect.bisect_right(times, scheduled)
        if i == 0:
            found, without = "none", without + 1
        else:
            temp = temps[times[i - 1]]
            found = f"{times[i - 1]},{temp if temp == 'NA' else format(float(temp), '.2f')}"
        nowhere += row["dest"] not in airports
        to = airports.get(row["dest"], "none")
        lines.append(f"{row['carrier']}{row['flight']},{scheduled},{row['origin']},{found},{airlines[row['carrier']]},{to}")
    lines.sort(key=lambda line: line.encode())
    digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
    name = pathlib.Path(path).name
    return {"data": name, "flights": len(lines), "without": without, "nowhere": nowhere, "sha256": digest}


def main():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("file", nargs="?", help="the flights, as .csv.gz")
    p.add_argument("--answers", metavar="FILE", help="write all expected results to FILE")
    a = p.parse_args()
    if not a.answers:
        print(json.dumps(answer(a.file)))
        return
    flights = HERE.parent / "flights" / "data"
    answers = [answer(flights / name) for name in ("flights-2013-01.csv.gz", "flights-2013.csv.gz")]
    text = ",\n".join("  " + json.dumps(x) for x in answers)
    pathlib.Path(a.answers).write_text(f"[\n{text}\n]\n")


if __name__ == "__main__":
    main()
