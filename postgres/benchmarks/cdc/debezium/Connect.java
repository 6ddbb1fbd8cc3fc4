import org.apache.kafka.connect.cli.ConnectStandalone;

/** Runs a standalone Kafka Connect worker, and ends it when the benchmark closes standard input or dies. */
public class Connect {
  public static void main(String[] args) {
    Thread lifeline = new Thread(() -> {
      try {
        System.in.readAllBytes();
      } catch (java.io.IOException e) {
        e.printStackTrace();
      }
      Runtime.getRuntime().halt(0);
    });
    lifeline.setDaemon(true);
    lifeline.start();
    ConnectStandalone.main(args);
  }
}
