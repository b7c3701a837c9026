import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's Java share consumers at their defaults. Runs one step for each line of standard input, so that the JVM stays warm. A
 * line is, with tabs between:
 *
 * <pre>fill|drain BOOTSTRAP TOPIC PARTITIONS CONSUMERS RECORDS RECORD_BYTES</pre>
 *
 * `fill` writes the records, and sets the group of the topic's name to offset 1. `drain` accepts them, and checks that each comes
 * once and unchanged, and that its acknowledgement succeeds. A step prints one line of JSON: the `records` acknowledged, and the
 * `seconds` from the first delivery to the last acknowledgement. Any error ends the program.
 */
public class ShareLoop {
  private final String bootstrap;
  private final String topic;
  private final int partitions;
  private final int consumers;
  private final int records;
  /** Every record is this, with its index in the first four bytes. */
  private final byte[] pattern;
  private final BitSet seen = new BitSet();
  private final AtomicInteger acknowledged = new AtomicInteger();
  private volatile long firstNanos;
  private volatile long lastNanos;

  private ShareLoop(String[] words) {
    bootstrap = words[1];
    topic = words[2];
    partitions = Integer.parseInt(words[3]);
    consumers = Integer.parseInt(words[4]);
    records = Integer.parseInt(words[5]);
    pattern = new byte[Integer.parseInt(words[6])];
    new Random(1).nextBytes(pattern);
  }

  private void fill() throws Exception {
    Map<String, Object> properties = Map.of("bootstrap.servers", bootstrap);
    try (var producer = new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer())) {
      for (int index = 0; index < records; ++index) {
        byte[] value = pattern.clone();
        ByteBuffer.wrap(value).putInt(index);
        producer.send(new ProducerRecord<>(topic, index % partitions, null, value), (unused, failure) -> check(failure));
      }
    }
    try (Admin admin = Admin.create(properties)) {
      admin.alterShareGroupOffsets(topic, IntStream.range(0, partitions).boxed()
          .collect(Collectors.toMap(partition -> new TopicPartition(topic, partition), partition -> 1L))).all().get();
    }
  }

  private static void check(Throwable failure) {
    if (failure == null) return;
    failure.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  private synchronized void note(Iterable<ConsumerRecord<byte[], byte[]>> polled) {
    for (ConsumerRecord<byte[], byte[]> record : polled) {
      if (firstNanos == 0) firstNanos = System.nanoTime();
      byte[] value = record.value();
      int index = ByteBuffer.wrap(value).getInt();
      if (index < 0 || index >= records || seen.get(index)
          || !Arrays.equals(value, Integer.BYTES, value.length, pattern, Integer.BYTES, pattern.length)) {
        throw new IllegalStateException("wrong output: a repeated or changed record: " + record);
      }
      seen.set(index);
    }
  }

  private void consume() {
    Map<String, Object> properties = Map.of("bootstrap.servers", bootstrap, "group.id", topic);
    try (var consumer = new KafkaShareConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.setAcknowledgementCommitCallback((offsets, failure) -> {
        check(failure);
        offsets.values().forEach(some -> acknowledged.addAndGet(some.size()));
        lastNanos = System.nanoTime();
      });
      consumer.subscribe(List.of(topic));
      while (acknowledged.get() < records) note(consumer.poll(Duration.ofMillis(100)));
    }
  }

  private void drain() throws InterruptedException {
    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < consumers; ++i) threads.add(new Thread(this::consume));
    threads.forEach(Thread::start);
    for (Thread thread : threads) thread.join();
  }

  public static void main(String[] unused) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> check(failure));
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      ShareLoop step = new ShareLoop(line.split("\t"));
      if (line.startsWith("fill")) {
        step.fill();
      } else {
        step.drain();
      }
      System.out.printf(Locale.ROOT, "{\"seconds\": %f, \"records\": %d}%n", (step.lastNanos - step.firstNanos) / 1e9,
          step.acknowledged.get());
    }
  }
}
