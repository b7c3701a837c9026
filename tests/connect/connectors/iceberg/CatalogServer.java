import com.fasterxml.jackson.databind.ObjectMapper;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterChain;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.Writer;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.Table;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.expressions.ExpressionParser;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.FilterHolder;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;
import org.eclipse.jetty.server.Server;

/**
 * CatalogServer PORT KEY=VALUE...: Iceberg's own REST catalog on loopback, with these properties of a JdbcCatalog.
 *
 * <p>With test.credential=ID:SECRET, requests need a token. Paths below /test/ read and maintain tables with Iceberg's
 * library, and inject faults.
 */
public class CatalogServer {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final JdbcCatalog CATALOG = new JdbcCatalog();
  private static final Set<String> TOKENS = ConcurrentHashMap.newKeySet();
  /** One for each of the next commits: "lose-response", or the status of a refusal. */
  private static final Queue<String> FAULTS = new ConcurrentLinkedQueue<>();
  private static String credential;

  public static void main(String[] words) throws Exception {
    Map<String, String> properties = new HashMap<>();
    for (int i = 1; i < words.length; i++) properties.put(words[i].split("=", 2)[0], words[i].split("=", 2)[1]);
    credential = properties.remove("test.credential");
    Configuration hadoop = new Configuration();
    hadoop.set("fs.file.impl", "org.apache.hadoop.fs.RawLocalFileSystem");
    CATALOG.setConf(hadoop);
    CATALOG.initialize("test", properties);

    ServletContextHandler context = new ServletContextHandler();
    context.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(CATALOG))), "/*");
    Filter filter = (request, response, next) -> serve((HttpServletRequest) request, (HttpServletResponse) response, next);
    context.addFilter(new FilterHolder(filter), "/*", EnumSet.of(DispatcherType.REQUEST));
    Server server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(words[0])));
    server.setHandler(context);
    server.start();
    server.join();
  }

  private static void serve(HttpServletRequest request, HttpServletResponse response, FilterChain next)
      throws IOException, ServletException {
    String path = request.getRequestURI();
    String token = String.valueOf(request.getHeader("Authorization")).replace("Bearer ", "");
    if (path.startsWith("/test/")) {
      try {
        send(response, 200, act(path.substring("/test/".length()), request));
      } catch (RuntimeException failure) {
        failure.printStackTrace();
        send(response, 500, failure.toString());
      }
    } else if (credential != null && path.equals("/v1/oauth/tokens")) {
      boolean isKnown = credential.equals(request.getParameter("client_id") + ":" + request.getParameter("client_secret"));
      if (isKnown) send(response, 200, Map.of("access_token", newToken(), "token_type", "bearer", "expires_in", 3600));
      else send(response, 401, Map.of("error", "invalid_client"));
    } else if (credential != null && !TOKENS.contains(token)) {
      refuse(response, 401);
    } else {
      String fault = request.getMethod().equals("POST") && path.matches(".*/tables/[^/]+") ? FAULTS.poll() : null;
      if (fault == null) {
        next.doFilter(request, response);
      } else if (fault.equals("lose-response")) {
        next.doFilter(request, new HttpServletResponseWrapper(response) {
          @Override
          public PrintWriter getWriter() {
            return new PrintWriter(Writer.nullWriter());
          }
        });
        refuse(response, 504);
      } else {
        refuse(response, Integer.parseInt(fault));
      }
    }
  }

  private static String newToken() {
    String token = UUID.randomUUID().toString();
    TOKENS.add(token);
    return token;
  }

  private static Object act(String action, HttpServletRequest request) throws IOException {
    if (action.equals("token")) return newToken();
    if (action.equals("faults")) {
      if (request.getParameter("add") != null) FAULTS.addAll(List.of(request.getParameter("add").split(",")));
      return FAULTS.size();
    }
    if (action.equals("revoke")) {
      TOKENS.clear();
      return true;
    }
    TableIdentifier name = TableIdentifier.parse(request.getParameter("table"));
    if (!CATALOG.tableExists(name)) return null;
    Table table = CATALOG.loadTable(name);
    return switch (action) {
      case "rows" -> rows(table, request.getParameter("filter"), request.getParameter("branch"));
      case "maintain" -> maintain(table);
      default -> throw new IllegalArgumentException(action);
    };
  }

  private static List<Object> rows(Table table, String filter, String branch) throws IOException {
    IcebergGenerics.ScanBuilder scan = IcebergGenerics.read(table);
    if (filter != null) scan = scan.where(ExpressionParser.fromJson(filter, table.schema()));
    if (branch != null) {
      if (table.snapshot(branch) == null) return List.of();
      scan = scan.useSnapshot(table.snapshot(branch).snapshotId());
    }
    List<Object> out = new ArrayList<>();
    try (var records = scan.build()) {
      for (Record one : records) out.add(plain(one));
    }
    return out;
  }

  /** Rewrites the manifests, and expires every snapshot of other writers. */
  private static Object maintain(Table table) {
    table.rewriteManifests().clusterBy(file -> 0).commit();
    table.expireSnapshots().expireOlderThan(Long.MAX_VALUE).retainLast(1).commit();
    return true;
  }

  private static Object plain(Object one) {
    Map<String, Object> members = new LinkedHashMap<>();
    if (one instanceof Record row) {
      row.struct().fields().forEach(field -> members.put(field.name(), plain(row.getField(field.name()))));
      return members;
    }
    if (one instanceof Map<?, ?> map) {
      map.forEach((key, value) -> members.put(String.valueOf(plain(key)), plain(value)));
      return members;
    }
    if (one instanceof List<?> list) return list.stream().map(CatalogServer::plain).toList();
    if (one instanceof ByteBuffer buffer) {
      byte[] bytes = new byte[buffer.remaining()];
      buffer.duplicate().get(bytes);
      return plain(bytes);
    }
    if (one instanceof byte[] bytes) return HexFormat.of().formatHex(bytes);
    if (one instanceof java.math.BigDecimal number) return number.toPlainString();
    return one == null || one instanceof Number || one instanceof Boolean ? one : one.toString();
  }

  private static void refuse(HttpServletResponse response, int status) throws IOException {
    send(response, status, Map.of("error", Map.of("message", "refused by the test", "type", "Test", "code", status)));
  }

  private static void send(HttpServletResponse response, int status, Object body) throws IOException {
    response.setStatus(status);
    response.getOutputStream().write(JSON.writeValueAsBytes(body));
  }
}
