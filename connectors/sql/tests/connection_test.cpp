// The URL's parameters: their table, and their effect on real connections.

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "common/sql/mariadb_connection.hpp"
#include "common/sql/url_parameters.hpp"
#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

const std::pair<database_kind, std::string> url_prefixes[] = {{database_kind::postgres, "jdbc:postgresql://h/d?"},
                                                              {database_kind::mariadb, "jdbc:mysql://h/d?"},
                                                              {database_kind::sqlite, "jdbc:sqlite:d?"}};

TEST(SqlParameters, EachIsHonouredRefusedByNameOrIgnoredWithAWarning) {
  for (const auto& [kind, prefix] : url_prefixes) {
    std::set<std::string> seen;
    for (const parameter_rule& rule : parameter_rules(kind)) {
      for (const std::string_view name : split_words(rule.names)) {
        SCOPED_TRACE(name);
        EXPECT_TRUE(seen.insert(lower_case(name)).second);
        const auto url = parse_url(prefix + lower_case(name) + "=s3cret");
        EXPECT_EQ(url.has_value(),
                  rule.how == treatment::ignored || (rule.how == treatment::honoured && rule.values.empty()));
        if (url && rule.how == treatment::honoured) {
          EXPECT_EQ(url->parameter(name), "s3cret");
          continue;
        }
        const std::string message = url ? url->warnings.at(0) : url.error().message;
        EXPECT_TRUE(message.contains(name) && !message.contains("s3cret")) << message;
        if (rule.values.empty()) continue;
        const std::string_view allowed = rule.values == any_number ? "1" : split_words(rule.values).back();
        EXPECT_TRUE(parse_url(prefix + std::string(name) + "=" + std::string(allowed)));
      }
    }
    EXPECT_EQ(parse_url(prefix + "colour=red")->warnings.size(), 1U);
    EXPECT_FALSE(parse_url(prefix + "ssl_mode=required"));
    EXPECT_FALSE(parse_url(prefix + "skipTls=false"));
  }
}

TEST(SqlParameters, HarmlessLeftoversAreAccepted) {
  for (const char* const url : {"jdbc:postgresql://h/d?useSSL=false&serverTimezone=UTC",
                                "jdbc:postgresql://h/d?socketFactory=", "jdbc:mysql://h/d?ssl=false",
                                "jdbc:mysql://h/d?useUnicode=true&amp;useSSL=false", "jdbc:sqlite:d?password="}) {
    EXPECT_TRUE(parse_url(url)) << url;
  }
  EXPECT_FALSE(parse_url("jdbc:postgresql://h/d?useSSL=true"));
}

TEST(SqlParameters, TheReferenceListsTheSameTable) {
  std::stringstream page;
  page << std::ifstream(std::filesystem::path(__FILE__).parent_path() / "../../../docs/reference/sql-parameters.md")
              .rdbuf();
  constexpr const char* treatments[] = {"honoured", "ignored", "refused"};
  for (const auto& [kind, prefix] : url_prefixes) {
    for (const parameter_rule& rule : parameter_rules(kind)) {
      std::string line;
      for (const std::string_view name : split_words(rule.names))
        line += (line.empty() ? "| `" : ", `") + std::string(name) + "`";
      line += std::string(" | ") + treatments[static_cast<std::size_t>(rule.how)] + " |";
      EXPECT_TRUE(page.str().contains(line)) << line;
    }
  }
}

TEST(SqlParameters, TlsModesFollowTheJavaDrivers) {
  const std::pair<const char*, tls_mode> cases[] = {
      {"mysql://h/d", tls_mode::preferred},
      {"mysql://h/d?useSSL=false", tls_mode::disabled},
      {"mysql://h/d?useSSL=true", tls_mode::preferred},
      {"mysql://h/d?useSSL=true&requireSSL=true", tls_mode::required},
      {"mysql://h/d?useSSL=true&verifyServerCertificate=true", tls_mode::verified},
      {"mysql://h/d?useSSL=false&sslMode=VERIFY_IDENTITY", tls_mode::verified},
      {"mysql://h/d?useSSL=no", tls_mode::disabled},
      {"mysql://h/d?useSSL=1&requireSSL=yes", tls_mode::required},
      {"mysql://h/d?ssl-mode=REQUIRED", tls_mode::required},
      {"mysql://h/d?sslmode=require", tls_mode::required},
      {"mariadb://h/d", tls_mode::disabled},
      {"mariadb://h/d?useSsl=true", tls_mode::verified},
      {"mariadb://h/d?useSsl=true&trustServerCertificate=true", tls_mode::required},
      {"mariadb:sequential://h,i/d?sslmode=trust", tls_mode::required}};
  for (const auto& [url, mode] : cases) EXPECT_EQ(mariadb_tls_mode(parse_url(url).value()), mode) << url;
}

TEST(SqlParameters, NoMessageQuotesAPasswordOfTheUrl) {
  for (const char* const url :
       {"jdbc:postgresql://ada:s3cret@127.0.0.1/d", "jdbc:postgresql://127.0.0.1:1/s3cret@h/d",
        "jdbc:oracle:thin:ada/s3cret@h", "jdbc:mysql://127.0.0.1:x/d?password=s3cret",
        "jdbc:mysql://127.0.0.1/d;password=s3cret", "jdbc:mysql://127.0.0.1/d?user=ada;password=s3cret",
        "jdbc:mysql://(host=127.0.0.1,password=s3cret)/d", "jdbc:mysql://127.0.0.1/d?password=a&s3cretssl",
        "jdbc:sqlite:d?password=s3cret"}) {
    ASSERT_FALSE(parse_url(url)) << url;
    const properties given = {{"connection.url", url}};
    std::string messages;
    for (const config_value& one : validate(sink_definition(), given))
      messages += one.errors.empty() ? "" : one.errors[0];
    for (const config_mistake& one : check_sink(settings(sink_definition(), given))) messages += one.message;
    EXPECT_TRUE(messages.contains("The URL") && !messages.contains("s3cret")) << messages;
  }
}

class SqlConnection : public SqlPipeline {
 protected:
  result<std::unique_ptr<database>> open_with(const std::string& parameters) {
    properties given = properties_;
    given["connection.url"] += "?" + parameters;
    MOLDAU_TRY_ASSIGN(const access to, access_from(settings(connection_keys(), given)));
    return open(to);
  }
  /// The last value of the first row, or the error.
  std::string ask(const std::string& parameters, const std::string& query) {
    const auto opened = open_with(parameters);
    if (!opened) return opened.error().message;
    const auto got = (*opened)->query(query, {}, 0);
    return got ? text_of((*got)->next().value().back()) : got.error().message;
  }
};

TEST_P(SqlConnection, TlsIsUsedAndVerifiedWhenTheUrlDemandsIt) {
  const std::string required = pick("", "sslmode=require", "sslMode=REQUIRED");
  const std::string verified = pick("", "sslmode=verify-full&sslrootcert=", "sslMode=verify-full&serverSslCert=");
  const std::string cipher =
      pick("", "SELECT cipher FROM pg_stat_ssl WHERE pid = pg_backend_pid()", "SHOW STATUS LIKE 'Ssl_cipher'");
  const auto [trusted, other] = server(GetParam()).certificates();
  EXPECT_FALSE(open_with(required));
  EXPECT_FALSE(open_with(verified + trusted));
  if (is("postgres")) EXPECT_FALSE(open_with("channelBinding=require"));
  if (is("postgres")) EXPECT_FALSE(open_with("ssl=require"));
  // The login must not be sent in plain text, so the server can't have refused it.
  const std::string password = std::exchange(properties_["connection.password"], "wrong");
  EXPECT_TRUE(ask(required, cipher).contains(pick("", "does not support SSL", "doesn't offer")))
      << ask(required, cipher);
  properties_["connection.password"] = password;
  server(GetParam()).restart(true);
  if (is("postgres")) {
    EXPECT_TRUE(ask("ssl=require", cipher).starts_with("TLS_"));
    const std::string system = "sslmode=require&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory";
    EXPECT_TRUE(ask(system, cipher).contains("certificate")) << ask(system, cipher);
    EXPECT_TRUE(open_with(system + "&sslrootcert=" + trusted));
  }
  EXPECT_TRUE(ask(required, cipher).starts_with("TLS_")) << ask(required, cipher);
  EXPECT_TRUE(ask(verified + trusted, cipher).starts_with("TLS_")) << ask(verified + trusted, cipher);
  EXPECT_FALSE(open_with(verified + other));
  if (is("postgres")) EXPECT_TRUE(open_with("channelBinding=require"));
  server(GetParam()).restart(false);
}

TEST_P(SqlConnection, SocketTimeoutEndsTheWaitForASilentServer) {
  run("CREATE TABLE t (id INTEGER)");
  const auto opened = open_with(pick("", "socketTimeout=1", "socketTimeout=1000")).value();
  if (is("postgres")) run("BEGIN");
  run(pick("", "LOCK TABLE t", "LOCK TABLES t WRITE"));
  const auto blocked = opened->query("SELECT * FROM t", {}, 10);
  ASSERT_FALSE(blocked);
  EXPECT_EQ(blocked.error().code, connection_lost) << blocked.error().message;
}

TEST_P(SqlConnection, TooManyConnectionsIsAPassingFault) {
  run(pick("", "CREATE ROLE crowded LOGIN PASSWORD 'x' CONNECTION LIMIT 1",
           "CREATE USER crowded@'127.0.0.1' IDENTIFIED BY 'x' WITH MAX_USER_CONNECTIONS 1"));
  properties_["connection.user"] = "crowded";
  properties_["connection.password"] = "x";
  if (std::string& url = properties_["connection.url"]; is("mariadb")) url.resize(url.rfind('/'));
  const auto first = open_with("");
  ASSERT_TRUE(first) << first.error().message;
  const auto second = open_with("");
  ASSERT_FALSE(second);
  EXPECT_TRUE(second.error().retriable()) << second.error().message;
  run(pick("", "DROP ROLE crowded", "DROP USER crowded@'127.0.0.1'"));
}

TEST_P(SqlConnection, ABooleanFitsAColumnOfOneCharacter) {
  run("CREATE TABLE t (a CHAR(1), b VARCHAR(1))");
  start_sink({{"batch.size", "0"}});
  write("t", {value::map({{"a", true}, {"b", false}}), value::map({{"a", "Y"}, {"b", "N"}})});
  EXPECT_EQ(rows("SELECT a, b FROM t ORDER BY a"), "1|0;Y|N") << refusals();
}

TEST_P(SqlConnection, SessionParametersTakeEffect) {
  properties_["transaction.isolation.mode"] = "SERIALIZABLE";
  EXPECT_EQ(lower_case(ask("", pick("", "SHOW transaction_isolation", "SELECT @@tx_isolation"))), "serializable");
  if (is("mariadb")) {
    EXPECT_EQ(ask("sessionVariables=@a='x;';@b=2&initSql=SET @c=3", "SELECT CONCAT(@a, @b, @c)"), "x;23");
    run("CREATE TABLE t AS SELECT CAST('0000-00-00' AS DATE) d");
    run("ALTER TABLE t ADD b TINYINT(1) DEFAULT 5");
    EXPECT_EQ(ask("", "SELECT d FROM t"), "null");
    EXPECT_EQ(ask("tinyInt1isBit=false", "SELECT b FROM t"), "5");
    EXPECT_FALSE(read_table("t"));
    add_to_url("tinyInt1isBit=false&zeroDateTimeBehavior=EXCEPTION");
    EXPECT_TRUE(read_table("t").error().message.contains("no date"));
    return;
  }
  EXPECT_EQ(ask("readOnly=true", "SHOW transaction_read_only"), "on");
  EXPECT_FALSE(open_with("targetServerType=secondary"));
  EXPECT_TRUE(open_with("targetServerType=preferSecondary"));
  // A pooler hands the session to other clients after each transaction, so nothing may stay in it.
  run("CREATE SCHEMA shop");
  add_to_url("currentSchema=shop");
  run("CREATE TABLE t (id INTEGER)");
  const row one = {1};
  ASSERT_TRUE(admin().run_each("INSERT INTO t VALUES ($1)", {&one, 1}));
  EXPECT_EQ(rows("SELECT id, (SELECT count(*) FROM pg_prepared_statements) FROM shop.t"), "1|0");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlConnection, testing::Values("postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

class SqliteConnection : public SqlPipeline {};

TEST_P(SqliteConnection, ParametersTakeEffect) {
  add_to_url("journal_mode=WAL&synchronous=OFF&date_class=TEXT&date_precision=seconds");
  EXPECT_EQ(rows("SELECT * FROM pragma_journal_mode, pragma_synchronous"), "wal|0");
  run("CREATE TABLE t (v DATETIME)");
  run("INSERT INTO t VALUES (86400), (julianday('1970-01-02'))");
  start_sink();
  write("t", {value::map({{"v", value::timestamp(86'400'000)}})});
  EXPECT_EQ(rows("SELECT v, typeof(v) FROM t"), "86400000000|integer;86400000000|real;86400000000|text");
  add_to_url("mode=ro");
  EXPECT_FALSE(admin().run("DELETE FROM t"));
}

INSTANTIATE_TEST_SUITE_P(Databases, SqliteConnection, testing::Values("sqlite"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
