package weir;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.table.api.Table;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.catalog.Column;

/**
 * Runs SQL jobs one after another, each on a mini cluster in this JVM. The arguments are settings, as name=value.
 *
 * <p>A line of standard input names a script to start, and the next line cancels it. The script has CREATE TABLE statements, then a query,
 * and then the statement that creates the table "sink", with $COLUMNS for the query's columns. The JVM exits if a job fails.
 */
public final class FlinkSql {
    public static void main(String[] args) {
        Configuration settings = new Configuration();
        for (String arg : args) {
            String[] setting = arg.split("=", 2);
            settings.setString(setting[0], setting[1]);
        }
        try (BufferedReader commands = new BufferedReader(new InputStreamReader(System.in))) {
            for (String script; (script = commands.readLine()) != null; ) {
                JobClient job = start(settings.clone(), Files.readString(Path.of(script)).split(";\n"));
                AtomicBoolean canceled = new AtomicBoolean();
                var ended = job.getJobExecutionResult().handle((result, failure) -> canceled.get() || fail(failure));
                commands.readLine();
                canceled.set(true);
                job.cancel();
                ended.join();
                System.gc(); // so that the next job does not pay for this one's garbage
                Files.delete(Path.of(script)); // tells the benchmark that the job has ended
            }
        } catch (Throwable failure) {
            fail(failure);
        }
        System.exit(0);
    }

    private static JobClient start(Configuration settings, String[] statements) {
        TableEnvironment tables = TableEnvironment.create(settings);
        int last = statements.length - 1;
        for (int i = 0; i < last - 1; i++) {
            tables.executeSql(statements[i]);
        }
        Table query = tables.sqlQuery(statements[last - 1]);
        List<String> columns = new ArrayList<>();
        for (Column column : query.getResolvedSchema().getColumns()) {
            columns.add("`" + column.getName() + "` " + column.getDataType().getLogicalType().asSerializableString());
        }
        tables.executeSql(statements[last].replace("$COLUMNS", String.join(", ", columns)));
        return query.executeInsert("sink").getJobClient().orElseThrow();
    }

    private static boolean fail(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            System.err.println(cause);
        }
        Runtime.getRuntime().halt(1);
        return false;
    }
}
