import java.util.List;
import java.util.Map;
import org.opensearch.Version;
import org.opensearch.common.settings.Settings;
import org.opensearch.node.InternalSettingsPreparer;
import org.opensearch.node.Node;
import org.opensearch.plugins.PluginInfo;
import org.opensearch.transport.Netty4ModulePlugin;

/** A single OpenSearch node on loopback: SearchServer FOLDER HTTP_PORT TRANSPORT_PORT. Says "started" when it answers. */
public class SearchServer extends Node {
    private static final PluginInfo NETTY = new PluginInfo("netty", "HTTP and transport", "1", Version.CURRENT, "25",
                                                           Netty4ModulePlugin.class.getName(), List.of(), false);

    private SearchServer(Settings settings) {
        super(InternalSettingsPreparer.prepareEnvironment(settings, Map.of(), null, () -> "test"),
              List.of(NETTY), false);
    }

    public static void main(String[] arguments) throws Exception {
        Settings settings = Settings.builder()
            .put("path.home", arguments[0])
            .put("network.host", "127.0.0.1")
            .put("http.port", arguments[1])
            .put("transport.port", arguments[2])
            .put("http.type", Netty4ModulePlugin.NETTY_HTTP_TRANSPORT_NAME)
            .put("transport.type", Netty4ModulePlugin.NETTY_TRANSPORT_NAME)
            .put("discovery.type", "single-node")
            .put("cluster.routing.allocation.disk.threshold_enabled", false)
            .put("node.processors", 1)
            .build();
        new SearchServer(settings).start();
        System.out.println("started");
        Thread.currentThread().join();
    }
}
