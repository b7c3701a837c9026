import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies a record in a transaction with Kafka 4.4's client, and prints what the broker at args[0] answers. */
public final class Kafka44 {
  public static void main(String[] args) throws Exception {
    TopicPartition input = new TopicPartition("input", 0);
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", args[0]));
        KafkaProducer<String, String> producer = new KafkaProducer<>(
            Map.of("bootstrap.servers", args[0], "transactional.id", "copier"), new StringSerializer(), new StringSerializer())) {
      admin.createTopics(List.of(new NewTopic("input", 1, (short) 1), new NewTopic("output", 1, (short) 1))).all().get();
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>("input", "first"));
      producer.commitTransaction();
      try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(
          Map.of("bootstrap.servers", args[0], "group.id", "copiers", "group.protocol", "consumer",
              "auto.offset.reset", "earliest", "enable.auto.commit", "false"),
          new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of("input"));
        String value = consumer.poll(Duration.ofSeconds(60)).records(input).get(0).value();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("output", value));
        producer.sendOffsetsToTransaction(Map.of(input, new OffsetAndMetadata(1)), consumer.groupMetadata());
        producer.commitTransaction();
        System.out.println("committed " + consumer.committed(Set.of(input)).get(input).offset());
        try {
          admin.deleteConsumerGroups(List.of("copiers")).all().get();
        } catch (ExecutionException refusal) {
          System.out.println(refusal.getCause().getClass().getSimpleName());
        }
      }
    }
  }
}
