import org.apache.pulsar.client.api.PulsarClient;

/** Arguments: a service URL, a topic, and a word per transaction. Each letter is a message. Words that start with x are aborted. */
class Transactions {
    public static void main(String[] args) throws Exception {
        try (var client = PulsarClient.builder().serviceUrl(args[0]).enableTransaction(true).build();
                var producer = client.newProducer().topic(args[1]).enableBatching(false).create()) {
            for (int i = 2; i < args.length; i++) {
                var txn = client.newTransaction().build().get();
                for (byte letter : args[i].getBytes()) {
                    producer.newMessage(txn).value(new byte[] {letter}).send();
                }
                (args[i].startsWith("x") ? txn.abort() : txn.commit()).get();
            }
        }
    }
}
