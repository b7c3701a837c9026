// PostgreSQL's COPY must have the effect of one INSERT for each row, or not be used.

#include <cmath>
#include <functional>
#include <tuple>

#include "moldau/connect/decimal.hpp"
#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

/// A column that records the statement which wrote the row: "COPY" or "INSE".
const std::string statement_column = "how TEXT DEFAULT left(current_query(), 4)";

class SqlBulkInsert : public SqlPipeline {
 protected:
  /// 120 rows with an id, and the field v.
  void write_many(const std::string& topic, const schema& type, const std::function<value(int)>& value_of) {
    const schema row_type = schema::structure().field("id", schema::int32()).field("v", type.optional());
    std::vector<value> contents;
    contents.reserve(120);
    for (int id = 0; id < 120; ++id) contents.push_back(value::structure(row_type, {id, value_of(id)}));
    write(topic, contents);
  }
  void write_ones(const std::string& topic) {
    write_many(topic, schema::string(), [](int) { return "1"; });
  }
};

TEST_P(SqlBulkInsert, StoresTheSameValuesAsSingleStatements) {
  const std::vector<value> texts = {"", "\\N", "\\.", "a\tb\nc\rd", "\\", "\\x41", "\n\\.\n", "\x01\b", "grüß", {}};
  const std::vector<std::tuple<std::string, schema, std::vector<value>>> cases = {
      {"TEXT", schema::string(), texts},
      {"TEXT[]", schema::array(schema::string().optional()), {value::array(texts), value::array({})}},
      {"JSONB", schema::array(schema::string().optional()), {value::array(texts)}},
      {"BYTEA", schema::bytes(), {value::bytes({}), value::bytes(as_bytes(std::string_view("\0\\\n\xff", 4))), {}}},
      {"BYTEA[]", schema::array(schema::bytes()), {value::array({value::bytes(as_bytes("\\\t"))})}},
      {"FLOAT8", schema::float64(), {0.1, -0.0, 1e300, std::nan("")}},
      {"BOOLEAN", schema::boolean(), {true, false}},
      {"NUMERIC(5, 2)", schema::decimal(2), {parse_decimal("-12.50").value()}},
      {"TIMESTAMPTZ", schema::timestamp(), {value::timestamp(1), value::timestamp(-70'000'000'000'000)}}};
  for (const auto& [column, type, values] : cases) {
    SCOPED_TRACE(column);
    for (const std::string table : {"copied", "inserted"}) {
      run("DROP TABLE IF EXISTS " + table);
      run("CREATE TABLE " + table + " (id INT PRIMARY KEY, v " + column + ", " + statement_column + ")");
      start_sink({{"batch.size", table == "copied" ? "3000" : "50"}});
      write_many(table, type, [&](int id) { return values[static_cast<std::size_t>(id) % values.size()]; });
    }
    EXPECT_EQ(rows("SELECT a.how, b.how, count(*) FROM copied a JOIN inserted b "
                   "ON a.id = b.id AND a.v::text IS NOT DISTINCT FROM b.v::text GROUP BY 1, 2"),
              "COPY|INSE|120");
  }
  EXPECT_EQ(refusals(), "");
}

TEST_P(SqlBulkInsert, ReportsRefusedRowsAndWritesTheOthersOnce) {
  run("CREATE TABLE t (id INT PRIMARY KEY, v TEXT CHECK (v <> 'check'))");
  start_sink();
  for (const std::string& bad : {std::string("check"), std::string("a\0b", 3)}) {
    run("DELETE FROM t");
    worker_.reported.clear();
    write_many("t", schema::string(), [&](int id) { return id == 77 ? bad : "x"; });
    EXPECT_EQ(rows("SELECT count(*), count(*) FILTER (WHERE id = 77) FROM t"), "119|0");
    ASSERT_EQ(worker_.reported.size(), 1U) << refusals();
    EXPECT_EQ(worker_.reported[0].first.value["id"].integer(), 77);
  }
}

TEST_P(SqlBulkInsert, IsGivenUpWhenATableChangesSoThatItWouldDiffer) {
  run("CREATE TABLE log (id INT)");
  run("CREATE FUNCTION pass() RETURNS trigger AS $$BEGIN RETURN new; END$$ LANGUAGE plpgsql");
  for (const char* change :
       {"CREATE RULE r AS ON INSERT TO t DO ALSO INSERT INTO log VALUES (new.id)",
        "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION pass()",
        "ALTER TABLE t ENABLE ROW LEVEL SECURITY", "ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES t",
        "ALTER TABLE t ALTER v TYPE INTERVAL DAY USING NULL"}) {
    SCOPED_TRACE(change);
    run("DROP TABLE IF EXISTS t");
    run("CREATE TABLE t (id INT PRIMARY KEY, v TEXT, " + statement_column + ")");
    start_sink();
    write_ones("t");
    EXPECT_EQ(rows("SELECT how, count(*) FROM t GROUP BY 1"), "COPY|120");
    run("DELETE FROM t");
    run(change);
    write_ones("t");
    EXPECT_EQ(rows("SELECT how, count(*) FROM t GROUP BY 1"), "INSE|120");
  }
  EXPECT_EQ(rows("SELECT count(*) FROM log"), "120");
  EXPECT_EQ(refusals(), "");
}

TEST_P(SqlBulkInsert, EncodesValuesForTheNewTypeOfAColumn) {
  run("CREATE TABLE t (id INT PRIMARY KEY, v TEXT)");
  start_sink();
  const auto write_escapes = [&] { write_many("t", schema::string(), [](int) { return value("\\x31"); }); };
  write_escapes();
  run("DELETE FROM t");
  run("ALTER TABLE t ALTER v TYPE BYTEA USING NULL");
  write_escapes();
  const std::string after_change = rows("SELECT v::text, count(*) FROM t GROUP BY 1") + refusals();
  run("DELETE FROM t");
  worker_.reported.clear();
  start_sink();
  write_escapes();
  EXPECT_EQ(after_change, rows("SELECT v::text, count(*) FROM t GROUP BY 1") + refusals());
  EXPECT_TRUE(after_change.ends_with("|120")) << after_change;
}

TEST_P(SqlBulkInsert, LeavesViewsAndGeneratedColumnsToSingleStatements) {
  run("CREATE TABLE t (id INT PRIMARY KEY, v TEXT, " + statement_column + ")");
  run("CREATE VIEW seen AS SELECT id, v FROM t");
  run("CREATE TABLE counted (id INT GENERATED ALWAYS AS IDENTITY, v TEXT)");
  start_sink();
  write_ones("seen");
  EXPECT_EQ(rows("SELECT how, count(*) FROM t GROUP BY 1"), "INSE|120");
  EXPECT_THROW(write_ones("counted"), std::runtime_error);
  EXPECT_EQ(rows("SELECT count(*) FROM counted"), "0");
}

TEST_P(SqlBulkInsert, AKeyOverridesAnIdentityAndAVarbitTakesOnlyText) {
  run("CREATE TABLE t (id INT GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v VARBIT)");
  int id = 7;
  for (const char* mode : {"insert", "upsert"}) {
    start_sink({{"insert.mode", mode}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
    write("t", {connect::value::map({{"id", id++}, {"v", "0010"}})});
  }
  // PostgreSQL would read these bytes as the one bit 1.
  write(
      "t",
      {connect::value::map({{"id", id}, {"v", connect::value::bytes(as_bytes(std::string_view("\0\0\0\1\x80", 5)))}})});
  EXPECT_EQ(rows("SELECT id, v::text FROM t ORDER BY id"), "7|0010;8|0010");
  EXPECT_TRUE(refusals().contains("varbit.handling.mode=string")) << refusals();
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlBulkInsert, testing::Values("postgres"),
                         [](const auto& info) { return std::string(info.param); });

}  // namespace
}  // namespace moldau::connectors::sql
