package weir;

import com.sun.tools.attach.VirtualMachine;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import javax.management.MBeanServerConnection;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;

/**
 * For each line on standard input, prints the sum of the brokers' request counts by type, as a JSON object. Arguments: the
 * brokers' process IDs.
 */
public final class RequestCounts {
    private RequestCounts() {
    }

    public static void main(String[] args) throws Exception {
        List<MBeanServerConnection> brokers = new ArrayList<>();
        for (String pid : args) {
            JMXServiceURL address = new JMXServiceURL(VirtualMachine.attach(pid).startLocalManagementAgent());
            brokers.add(JMXConnectorFactory.connect(address).getMBeanServerConnection());
        }
        ObjectName meters = new ObjectName("kafka.network:type=RequestMetrics,name=RequestsPerSec,*");
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        while (in.readLine() != null) {
            Map<String, Long> counts = new TreeMap<>();
            for (MBeanServerConnection broker : brokers) {
                for (ObjectName meter : broker.queryNames(meters, null)) { // one per request type and version
                    counts.merge(type(meter), (Long) broker.getAttribute(meter, "Count"), Long::sum);
                }
            }
            StringJoiner json = new StringJoiner(",", "{", "}");
            counts.forEach((type, count) -> json.add("\"" + type + "\":" + count));
            System.out.println(json);
        }
    }

    /** Returns a meter's request type. Only brokers send AddPartitionsToTxn in version 4 and later. */
    private static String type(ObjectName meter) {
        String type = meter.getKeyProperty("request");
        boolean fromBroker = type.equals("AddPartitionsToTxn") && Integer.parseInt(meter.getKeyProperty("version")) >= 4;
        return fromBroker ? type + "FromBroker" : type;
    }
}
