import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A share consumer that follows the commands of share_groups_test.py. */
public final class ShareWorker {
  private final List<ConsumerRecord<String, String>> held = new ArrayList<>();
  private KafkaShareConsumer<String, String> consumer;

  private String open(String bootstrap, String group, String acquireMode) {
    consumer = new KafkaShareConsumer<>(
        Map.of("bootstrap.servers", bootstrap, "group.id", group, "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", acquireMode, "max.poll.records", acquireMode.equals("record_limit") ? 2 : 500),
        new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(group));
    return "ok";
  }

  private String poll() {
    held.clear();
    while (held.isEmpty()) consumer.poll(Duration.ofMillis(200)).forEach(held::add);
    return held.stream().map(one -> one.value() + "/" + one.deliveryCount().orElseThrow()).collect(Collectors.joining(" "));
  }

  private void noteOutcomes(String[] words) {
    for (int i = 1; i < words.length; ++i) consumer.acknowledge(held.get(i - 1), AcknowledgeType.valueOf(words[i]));
  }

  private String acknowledge(String[] words) {
    noteOutcomes(words);
    return consumer.commitSync().values().stream().flatMap(Optional::stream).map(Object::toString).findAny().orElse("ok");
  }

  /** Sends the outcomes with the close. After a commit, the client's prefetch could take a released record again. */
  private String close(String[] words) {
    noteOutcomes(words);
    consumer.close();
    return "ok";
  }

  public static void main(String[] arguments) throws Exception {
    ShareWorker worker = new ShareWorker();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      System.out.println("result " + switch (words[0]) {
        case "open" -> worker.open(arguments[0], words[1], words[2]);
        case "poll" -> worker.poll();
        case "acknowledge" -> worker.acknowledge(words);
        case "close" -> worker.close(words);
        default -> throw new IllegalArgumentException(line);
      });
    }
    System.exit(0);
  }
}
