import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Properties;
import java.util.stream.Collectors;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * An instance of {@link Counts} with two threads in a streams group. For each line of input it prints "PORT:ACTIVE:STANDBY" for
 * every instance that it knows, with the numbers of partitions. It leaves the group at the end of the input.
 */
public class GroupCounts {
    public static void main(String[] arguments) throws IOException {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("state.dir", arguments[1]);
        // Only a label: nothing listens there.
        settings.put("application.server", "127.0.0.1:" + arguments[2]);
        settings.put("application.id", "counts");
        settings.put("group.protocol", "streams");
        settings.put("num.stream.threads", 2);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("statestore.cache.max.bytes", 0);

        KafkaStreams streams = new KafkaStreams(Counts.topology(), settings);
        streams.setUncaughtExceptionHandler(failure -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            System.out.println(streams.metadataForAllStreamsClients().stream()
                .map(one -> one.port() + ":" + one.topicPartitions().size() + ":" + one.standbyTopicPartitions().size())
                .sorted()
                .collect(Collectors.joining(" ")));
        }
        streams.close();
    }
}
