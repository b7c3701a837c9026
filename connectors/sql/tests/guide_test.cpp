#include "../../common/tests/guide.hpp"

#include "moldau/connect/test_worker.hpp"
#include "servers.hpp"
#include "sql/sink/sink.hpp"
#include "sql/source/source.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

class SqlGuide : public SqlTest {};

TEST_P(SqlGuide, TheExampleCopiesATableIntoATable) {
  run("CREATE TABLE people (id INTEGER NOT NULL PRIMARY KEY, name VARCHAR(20))");
  run("INSERT INTO people VALUES (1, 'Ada'), (2, 'Bob')");
  test_worker worker;
  source_context source_worker(worker.host());
  sink_context sink_worker(worker.host());
  connector_context connector_worker(worker.host());
  const auto here = [&](const char* file) {
    properties out = test_support::guide_example("sql.md", file);
    for (const char* const key : {"connection.url", "connection.user", "connection.password"}) {
      if (properties_.contains(key)) out[key] = properties_[key];
    }
    return out;
  };
  const settings from(source_definition(), here("people-source.properties"));
  const settings to(sink_definition(), here("people-sink.properties"));
  EXPECT_TRUE(check_source(from).empty());
  EXPECT_TRUE(check_sink(to).empty());

  sql_source connector;
  ASSERT_TRUE(connector.start(from, connector_worker));
  const auto tasks = connector.task_configs(1);
  connector.stop();
  ASSERT_TRUE(tasks);
  ASSERT_EQ(tasks->size(), 1U);
  sql_source_task source;
  sql_sink_task sink;
  ASSERT_TRUE(source.start(settings(source_definition(), tasks->at(0)), source_worker));
  ASSERT_TRUE(sink.start(to, sink_worker));
  auto rows_read = source.poll();
  ASSERT_TRUE(rows_read) << rows_read.error().message;
  for (std::size_t i = 0; i < rows_read->size(); ++i) {
    record& one = rows_read->at(i);
    EXPECT_EQ(one.topic, to.text("topics"));
    one.original_topic = one.topic;
    one.original_partition = 0;
    one.original_offset = static_cast<std::int64_t>(i);
  }
  const auto written = sink.put(*rows_read);
  ASSERT_TRUE(written) << written.error().message;
  EXPECT_EQ(rows("SELECT id, name FROM " + admin().quoted(std::string_view("shop-people")) + " ORDER BY id"),
            "1|Ada;2|Bob");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlGuide, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
