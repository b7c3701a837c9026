import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

/** A Spring application whose listeners refuse the value "bad", with both of Spring's ways to dead letters. */
@Configuration
@EnableKafka
public class FailingListeners {
  private static String bootstrap;

  public static void main(String[] arguments) throws InterruptedException {
    bootstrap = arguments[0];
    new AnnotationConfigApplicationContext(FailingListeners.class);
    Thread.currentThread().join();
  }

  @Bean
  KafkaTemplate<String, String> kafkaTemplate() {
    return new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(
        Map.<String, Object>of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer()));
  }

  @Bean
  ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
    var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
    factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(
        Map.<String, Object>of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest"),
        new StringDeserializer(), new StringDeserializer()));
    factory.setCommonErrorHandler(
        new DefaultErrorHandler(new DeadLetterPublishingRecoverer(kafkaTemplate()), new FixedBackOff(0, 0)));
    return factory;
  }

  @Bean
  ThreadPoolTaskScheduler taskScheduler() {
    return new ThreadPoolTaskScheduler();
  }

  @KafkaListener(topics = "plain", groupId = "plain")
  public void plain(ConsumerRecord<String, String> record) {
    if (record.value().equals("bad")) throw new IllegalStateException("No such customer");
    System.out.println("processed " + record.topic() + " " + record.partition() + " " + record.value());
  }

  @RetryableTopic(attempts = "2", backOff = @BackOff(delay = 10), autoCreateTopics = "false")
  @KafkaListener(topics = "retried", groupId = "retried")
  public void retried(ConsumerRecord<String, String> record) {
    plain(record);
  }
}
