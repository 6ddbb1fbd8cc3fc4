package weir;

import com.sun.tools.attach.VirtualMachine;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import javax.management.MBeanServerConnection;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;

/** For each line on standard input, prints a broker's request counts by type as a JSON object. Argument: the broker's process ID. */
public final class RequestCounts {
    private RequestCounts() {
    }

    public static void main(String[] args) throws Exception {
        JMXServiceURL address = new JMXServiceURL(VirtualMachine.attach(args[0]).startLocalManagementAgent());
        MBeanServerConnection broker = JMXConnectorFactory.connect(address).getMBeanServerConnection();
        ObjectName meters = new ObjectName("kafka.network:type=RequestMetrics,name=RequestsPerSec,*");
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        while (in.readLine() != null) {
            Map<String, Long> counts = new TreeMap<>();
            for (ObjectName meter : broker.queryNames(meters, null)) { // one per request type and version
                counts.merge(meter.getKeyProperty("request"), (Long) broker.getAttribute(meter, "Count"), Long::sum);
            }
            StringJoiner json = new StringJoiner(",", "{", "}");
            counts.forEach((type, count) -> json.add("\"" + type + "\":" + count));
            System.out.println(json);
        }
    }
}
