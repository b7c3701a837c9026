// The sink's error classes, unusual targets, and its position across versions and topics.

#include "common/topic_lookup.hpp"
#include "moldau/connect/decimal.hpp"
#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

value with_id(std::int64_t id, const char* text = "x") {
  return value::map({{"id", id}, {"v", text}});
}

class SqlSinkCases : public SqlPipeline {
 protected:
  /// Records of the topic "t" with the ids `first_id`, `first_id + 1`... at the offsets 0, 1..., and the id as
  /// timestamp.
  std::vector<record> topic_from(std::int64_t first_id, int count) {
    next_offsets_.clear();
    std::vector<record> out;
    for (std::int64_t id = first_id; id < first_id + count; ++id) {
      out.push_back(next_record("t", with_id(id)));
      out.back().timestamp_ms = id;
    }
    return out;
  }
  /// Runs a new task as a worker does whose consumer group has no offset.
  void consume(const std::vector<record>& topic) {
    start_sink({{"auto.create", "true"}});
    const topic_offset assigned{"t", 0, -1};
    ASSERT_TRUE(sink_->open({&assigned, 1}));
    for (std::size_t at = 0; at < topic.size() || !worker_.positions.empty();) {
      if (!worker_.positions.empty()) at = static_cast<std::size_t>(std::exchange(worker_.positions, {}).back().offset);
      if (at > topic.size()) at = 0;
      write({topic.begin() + static_cast<std::ptrdiff_t>(at), topic.end()});
      at = topic.size();
    }
  }
  [[nodiscard]] std::ptrdiff_t lines_with(const std::string& text) const {
    return std::ranges::count_if(worker_.lines, [&](const std::string& one) { return one.contains(text); });
  }
};

TEST_P(SqlSinkCases, DebeziumsTypesGetColumnsOfTheirKindAndAPlaceholderKeepsTheStoredValue) {
  const auto named = [](const schema& base, const std::string& name) { return base.named("io.debezium." + name); };
  const schema number = named(schema::structure(), "data.VariableScaleDecimal")
                            .field("scale", schema::int32())
                            .field("value", schema::bytes());
  const schema type = schema::structure("t.Value")
                          .field("id", schema::int32())
                          .field("d", named(schema::int32(), "time.Date"))
                          .field("t", named(schema::int64(), "time.MicroTime"))
                          .field("l", named(schema::int64(), "time.MicroTimestamp"))
                          .field("z", named(schema::string(), "time.ZonedTimestamp"))
                          .field("n", number)
                          .field("large", schema::string());
  const auto row_with = [&](std::int32_t id, std::int32_t days, const char* large) {
    const value one_and_a_half = value::structure(number, {1, value::bytes(as_bytes("\x0f"))});
    return value::structure(type, {id, days, std::int64_t{3'600'001'000}, std::int64_t{86'400'002'000},
                                   "1970-01-03T00:00:00.003000Z", one_and_a_half, large});
  };
  start_sink({{"auto.create", "true"}, {"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  const char* const placeholder = "__debezium_unavailable_value";
  write("t", {row_with(1, 1, "kept"), row_with(1, 2, placeholder), row_with(2, 3, "new"), row_with(3, 4, placeholder)});
  EXPECT_EQ(refusals(), "");
  // SQLite has no types for times, so it gets the records' own numbers and text.
  const std::string times =
      is("sqlite") ? "3600001000|86400002000|1970-01-03T00:00:00.003000Z" : "3600001000|86400002000|172800003000";
  EXPECT_EQ(rows("SELECT id, d, t, l, z, n, large FROM t ORDER BY id"),
            "1|2|" + times + "|1.5|kept;2|3|" + times + "|1.5|new");
  EXPECT_TRUE(
      std::ranges::any_of(worker_.lines, [](const std::string& one) { return one.contains("has no such row"); }));

  // A table that an earlier release has created for such records.
  run("CREATE TABLE old (id INT PRIMARY KEY, d INT, t BIGINT, l BIGINT, z TEXT, n TEXT, large TEXT)");
  write("old", {row_with(1, 1, "x")});
  EXPECT_EQ(rows("SELECT d, t, l, z FROM old"), "1|3600001000|86400002000|1970-01-03T00:00:00.003000Z");
}

TEST_P(SqlSinkCases, ThePlaceholderKeepsTheStoredValueInEachOfItsForms) {
  run("CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER, v TEXT)");
  run("INSERT INTO t VALUES (1, 0, 'kept')");
  start_sink({{"insert.mode", "upsert"},
              {"pk.mode", "record_value"},
              {"pk.fields", "id"},
              {"unavailable.value.placeholder", "a??"}});
  const value bytes = value::bytes(as_bytes("a??"));
  int count = 0;
  for (const value& form :
       std::vector<value>{"a??", bytes, "YT8/", "YT8_", "613f3f", value::array({"613f3f"}), value::array({97, 63, 63}),
                          value::array({97.0, 63.0, 63.0}), R"({"a??":"a??"})", value::map({{"a??", "a??"}}),
                          value::map({{"wkb", "YT8/"}, {"srid", value()}})}) {
    write("t", {value::map({{"id", 1}, {"n", ++count}, {"v", form}})});
    EXPECT_EQ(rows("SELECT n, v FROM t"), std::to_string(count) + "|kept");
  }
  write("t", {value::map({{"id", 1}, {"v", value::array({97, 63})}})});
  EXPECT_EQ(rows("SELECT v FROM t"), "[97,63]");
}

TEST_P(SqlSinkCases, KeysThatDifferInCaseOrPaddingNeverShareARow) {
  const auto keyed = [&](const std::string& topic, const char* key, const value& content) {
    record out = next_record(topic, content);
    out.key = key;
    return out;
  };
  const auto with_n = [](std::int32_t number) { return value::map({{"n", number}}); };
  const properties by_key = {
      {"auto.create", "true"}, {"delete.enabled", "true"}, {"pk.mode", "record_key"}, {"pk.fields", "k"}};
  const auto start_in_mode = [&](const char* mode) {
    properties all = by_key;
    all["insert.mode"] = mode;
    start_sink(all);
  };
  start_in_mode("upsert");
  write({keyed("made", "a", with_n(1)), keyed("made", "a ", with_n(2)), keyed("made", "A", with_n(3)),
         keyed("made", "\xc3\xa4", with_n(4)), keyed("made", "a  ", {}), keyed("made", "A", with_n(5))});
  EXPECT_EQ(rows("SELECT n FROM made ORDER BY n") + refusals(), "1;2;4;5");
  if (!is("mariadb")) return;

  // The server's default, another character set, and the key that an earlier release has created.
  int count = 0;
  for (const std::string type : {"VARCHAR(9)", "VARCHAR(9) CHARSET latin1", "VARCHAR(9) COLLATE utf8mb4_bin"}) {
    SCOPED_TRACE(type);
    const std::string table = "t" + std::to_string(++count);
    run("CREATE TABLE " + table + " (k " + type + " PRIMARY KEY, n INT)");
    worker_.reported.clear();
    start_in_mode("upsert");
    write({keyed(table, "\xc3\xa4", with_n(1)), keyed(table, "\xc3\xa4", with_n(2)),
           keyed(table, "\xc3\xa4 ", with_n(3)), keyed(table, "\xc3\xa4 ", {}), keyed(table, "\xc3\x84", {})});
    EXPECT_EQ(worker_.reported.size(), 1U);
    EXPECT_TRUE(refusals().contains("only in case, accents or trailing spaces")) << refusals();
    start_in_mode("update");
    write({keyed(table, "\xc3\xa4 ", with_n(4))});
    EXPECT_EQ(rows("SELECT n FROM " + table), "2");
    write({keyed(table, "\xc3\xa4", {})});
    EXPECT_EQ(rows("SELECT n FROM " + table), "");
  }
  // These types normalise a key when they store it.
  const char* const uuid = "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11";
  start_in_mode("upsert");
  for (const auto& [type, key] : {std::pair("CHAR(4)", "ab  "), {"UUID", uuid}, {"ENUM('a')", "A"}}) {
    const std::string table = "t" + std::to_string(++count);
    run("CREATE TABLE " + table + " (k " + type + " PRIMARY KEY, n INT)");
    write({keyed(table, key, with_n(1)), keyed(table, key, with_n(2))});
    EXPECT_EQ(rows("SELECT n FROM " + table), "2") << type;
    write({keyed(table, key, {})});
    EXPECT_EQ(rows("SELECT n FROM " + table), "") << type;
  }
}

TEST_P(SqlSinkCases, ABooleanColumnThatBecomesANumberTakesEarlierBooleansAndStatusCodes) {
  start_sink({{"auto.create", "true"}, {"auto.evolve", "true"}});
  const auto row = [](std::int32_t id, const schema& type, const value& state) {
    return value::structure(schema::structure().field("id", schema::int32()).field("st", type), {id, state});
  };
  write("t", {row(1, schema::boolean(), true)});
  if (is("postgres")) {
    write("t", {row(3, schema::int16(), std::int16_t{2})});
    EXPECT_TRUE(refusals().contains(R"(ALTER "st" TYPE integer USING "st"::int)")) << refusals();
    worker_.reported.clear();
    run(R"(ALTER TABLE t ALTER "st" TYPE integer USING "st"::int)");
    start_sink({{"auto.create", "true"}, {"auto.evolve", "true"}});
  }
  write("t", {row(2, schema::boolean(), false), row(3, schema::int16(), std::int16_t{2})});
  EXPECT_EQ(rows("SELECT st + 0 FROM t ORDER BY id") + refusals(), "1;0;2");
}

TEST_P(SqlSinkCases, ANewColumnGivesEarlierRowsItsFieldsDefault) {
  const auto debezium = [](const schema& base, const std::string& name) { return base.named("io.debezium." + name); };
  const std::vector<std::pair<schema, value>> defaults = {
      {schema::boolean(), true},
      {schema::int64(), std::int64_t{-7}},
      {schema::float32(), 0.1F},
      {schema::float64(), 1e-7},
      {schema::decimal(2), parse_decimal("12.50").value()},
      {schema::string(), "it's \\ ? $1 \xf0\x9f\x8e\x84"},
      {schema::string().optional(), ""},
      {schema::bytes(), value::bytes(as_bytes(std::string_view("\0\xff'", 3)))},
      {schema::date(), value::date(19'000)},
      {schema::time(), value::time(1500)},
      {schema::timestamp(), value::timestamp(86'400'001)},
      {debezium(schema::int64(), "time.MicroTimestamp"), std::int64_t{86'400'000'001}},
      {debezium(schema::string(), "time.ZonedTimestamp"), "2024-07-01T00:00:00.000001Z"},
      {schema::array(schema::string()), value::array({"a\"b"})},
      {schema::map(schema::string(), schema::int32()), value::map({{"a", 1}})}};
  schema type = schema::structure().field("id", schema::int32());
  std::vector<value> fields = {2};
  for (const auto& [field_type, otherwise] : defaults) {
    type = type.field("c" + std::to_string(fields.size()), field_type.with_default(otherwise));
    fields.push_back(otherwise);
  }
  run("CREATE TABLE t (id INTEGER)");
  run("INSERT INTO t VALUES (1)");
  start_sink({{"auto.evolve", "true"}, {"db.timezone", "Asia/Tokyo"}});
  write("t", {value::structure(type, fields)});
  ASSERT_EQ(refusals(), "");
  for (std::size_t i = 1; i < fields.size(); ++i) {
    const std::string name = "c" + std::to_string(i);
    EXPECT_EQ(rows("SELECT count(*) FROM t a, t b WHERE a.id < b.id AND a." + name + " = b." + name), "1")
        << name << ": " << rows("SELECT " + name + " FROM t");
  }
}

TEST_P(SqlSinkCases, WarnsWhenEarlierRowsGetAStandInForAComputedDefault) {
  const schema time = schema::int64().named("io.debezium.time.MicroTimestamp");
  const schema type = schema::structure()
                          .field("computed", time.with_default(std::int64_t{0}))
                          .field("fixed", time.with_default(std::int64_t{1'000'000}))
                          .field("plain", schema::int64().with_default(std::int64_t{0}));
  run("CREATE TABLE t (id INTEGER)");
  start_sink({{"auto.evolve", "true"}});
  write("t", {value::structure(type, {std::int64_t{1}, std::int64_t{2}, std::int64_t{3}})});
  ASSERT_EQ(refusals(), "");
  const auto warnings_about = [&](const std::string& text) {
    return std::ranges::count_if(worker_.lines, [&](const std::string& one) { return one.contains(text); });
  };
  EXPECT_EQ(warnings_about("in the new column computed"), 1);
  EXPECT_EQ(warnings_about("in the new column"), 1);
}

TEST_P(SqlSinkCases, ARequiredFieldWithoutADefaultIsAddedWithAWarning) {
  run("CREATE TABLE t (id INTEGER)");
  run("INSERT INTO t VALUES (1)");
  start_sink({{"auto.evolve", "true"}});
  write("t", {value::structure(schema::structure().field("id", schema::int32()).field("n", schema::int32()), {2, 7})});
  EXPECT_EQ(rows("SELECT id, COALESCE(n, 0) FROM t ORDER BY id"), "1|0;2|7") << refusals();
  EXPECT_TRUE(
      std::ranges::any_of(worker_.lines, [](const auto& one) { return one.contains("NULL in the new column n"); }));
}

TEST_P(SqlSinkCases, DropsNotNullOnlyInTablesThatItMayCreateAndOnlyWhereARecordNeedsIt) {
  run("CREATE TABLE t (id INTEGER PRIMARY KEY, kept INTEGER NOT NULL, gone INTEGER NOT NULL, own INTEGER NOT NULL "
      "DEFAULT 4, word " +
      pick("TEXT", "TEXT", "ENUM('a NOT NULL', 'it''s')") + " NOT NULL DEFAULT 'it''s')");
  const schema type = schema::structure()
                          .field("id", schema::int32())
                          .field("kept", schema::int32())
                          .field("word", schema::string().optional());
  const value nulled = value::structure(type, {1, 2, value()});
  start_sink({{"auto.evolve", "true"}});
  write("t", {nulled});
  EXPECT_EQ(worker_.reported.size(), 1U);
  start_sink({{"auto.evolve", "true"}, {"auto.create", "true"}});
  write("t", {nulled});
  if (is("sqlite")) {
    EXPECT_EQ(worker_.reported.size(), 2U);
    EXPECT_TRUE(std::ranges::any_of(worker_.lines, [](const auto& one) { return one.contains("can't change it"); }));
  } else {
    run("INSERT INTO t (id, kept) VALUES (2, 2)");
    EXPECT_EQ(rows("SELECT id, own, COALESCE(word, '-') FROM t WHERE gone IS NULL ORDER BY id"), "1|4|-;2|4|it's")
        << refusals();
    EXPECT_FALSE(admin().run("UPDATE t SET kept = NULL"));
    EXPECT_FALSE(admin().run("UPDATE t SET own = NULL"));
  }
  write("made", {nulled});
  run("UPDATE made SET kept = NULL");
}

TEST_P(SqlSinkCases, WarnsOfDifferentNamesThatBecomeOneTableOrColumn) {
  const auto warnings_for = [&](const properties& more, const std::vector<std::string>& topics,
                                const std::vector<std::string>& fields = {"id"}) {
    worker_.lines.clear();
    properties all = more;
    all["auto.create"] = "true";
    start_sink(all);
    for (const std::string& topic : topics) {
      for (const std::string& field : fields) write(topic, {value::map({{field, 1}})});
    }
    EXPECT_EQ(refusals(), "");
    return std::ranges::count_if(worker_.lines, [](const std::string& one) { return one.contains(" both "); });
  };
  EXPECT_EQ(warnings_for({{"table.name.format", "merged"}}, {"a", "b"}), 0);
  EXPECT_EQ(warnings_for({{"table.name.normalize", "true"}}, {"c-d", "c_d", "c-d"}), 1);
  // The other topic belongs to another task.
  EXPECT_EQ(warnings_for({{"table.name.normalize", "true"}, {"topics", "e-f,e_f"}}, {"e-f"}), 1);
  EXPECT_EQ(warnings_for({}, {"Case", "case"}), is("sqlite") ? 1 : 0);
  const std::string start(63, 'x');
  EXPECT_EQ(warnings_for({}, {start + "1", start + "2"}), is("postgres") ? 1 : 0);
  EXPECT_EQ(warnings_for({}, {"g"}, {"name", "Name"}), 1);
  if (!is("postgres")) return;
  EXPECT_EQ(warnings_for({}, {"eu.public.h", "us.public.h"}), 1);
  EXPECT_EQ(warnings_for({}, {"i"}, {start.substr(1) + "ä1", start.substr(1) + "ä2"}), 1);
}

TEST_P(SqlSinkCases, EachKindOfBadRecordIsReportedAndTheOthersAreWritten) {
  if (is("sqlite")) add_to_url("foreign_keys=on");
  run("CREATE TABLE parent (id INTEGER PRIMARY KEY)");
  run("INSERT INTO parent VALUES (1), (2), (9)");
  run("CREATE TABLE t (id INTEGER PRIMARY KEY, v VARCHAR(9) NOT NULL CHECK (v <> 'check'), FOREIGN KEY (id) REFERENCES "
      "parent (id)" +
      pick(" DEFERRABLE INITIALLY DEFERRED)", " DEFERRABLE INITIALLY DEFERRED)", ")"));
  if (is("postgres")) run("CREATE FUNCTION refuse() RETURNS trigger AS $$BEGIN RAISE 'no'; END$$ LANGUAGE plpgsql");
  run("CREATE TRIGGER guard BEFORE INSERT ON t FOR EACH ROW " +
      pick("WHEN new.v = 'trigger' BEGIN SELECT RAISE(ABORT, 'no'); END",
           "WHEN (new.v = 'trigger') EXECUTE FUNCTION refuse()",
           "IF new.v = 'trigger' THEN SIGNAL SQLSTATE '45000'; END IF"));
  const std::vector<value> bad = {with_id(1),
                                  with_id(3),
                                  with_id(2, "check"),
                                  with_id(2, "trigger"),
                                  value::map({{"id", 2}}),
                                  value::map({{"id", 2}, {"v", "x"}, {"extra", 1}}),
                                  value::map({{"id", 2}, {"v", "x"}, {"V", "y"}}),
                                  value::map({{"id", "two"}, {"v", "x"}}),
                                  value(7),
                                  value()};
  start_sink();
  for (const value& one : bad) {
    run("DELETE FROM t");
    worker_.reported.clear();
    write("t", {with_id(1), one, with_id(9)});
    EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "1;9") << refusals();
    ASSERT_EQ(worker_.reported.size(), 1U) << refusals();
    EXPECT_EQ(worker_.reported[0].first.value, one);
  }
}

TEST_P(SqlSinkCases, ALockedTableIsRetriedAndNothingIsReported) {
  run("CREATE TABLE t (id INTEGER, v TEXT)");
  const std::string limit =
      pick("busy_timeout=1", "options=-c%20lock_timeout=1", "sessionVariables=lock_wait_timeout=0");
  start_sink({{"connection.url", properties_["connection.url"] + "?" + limit}});
  if (is("postgres")) run("BEGIN");
  run(pick("BEGIN IMMEDIATE", "LOCK TABLE t", "LOCK TABLES t READ"));
  const std::vector<record> records = {next_record("t", with_id(1))};
  const auto blocked = sink_->put(records);
  ASSERT_FALSE(blocked);
  EXPECT_TRUE(blocked.error().retriable()) << blocked.error().message;
  run(pick("COMMIT", "COMMIT", "UNLOCK TABLES"));
  write(records);
  EXPECT_EQ(rows("SELECT id FROM t") + refusals(), "1");
}

TEST_P(SqlSinkCases, ADeletionMayComeBeforeTheTableExists) {
  start_sink({{"auto.create", "true"},
              {"insert.mode", "upsert"},
              {"delete.enabled", "true"},
              {"pk.mode", "record_key"},
              {"pk.fields", "id"}});
  std::vector<record> records;
  for (const auto& [id, content] : {std::pair(1, value()), {1, with_id(1)}, {2, with_id(2)}, {1, value()}}) {
    records.push_back(next_record("t", content));
    records.back().key = id;
  }
  write(records);
  EXPECT_EQ(rows("SELECT id FROM t") + refusals(), "2");
}

TEST_P(SqlSinkCases, UpsertsGoThroughAViewAndByAPartOfTheKey) {
  run("CREATE TABLE base (id INTEGER PRIMARY KEY, v TEXT)");
  run("CREATE VIEW shown AS SELECT * FROM base");
  if (is("sqlite"))
    run("CREATE TRIGGER pass INSTEAD OF INSERT ON shown BEGIN INSERT INTO base VALUES (new.id, new.v); END");
  run("CREATE TABLE wide (id INTEGER, d INTEGER DEFAULT 1, v TEXT, PRIMARY KEY (id, d))");
  run("CREATE TABLE keyless (id INTEGER, v TEXT)");
  start_sink({{"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  write("shown", {with_id(1, "old"), with_id(1, "new")});
  EXPECT_EQ(rows("SELECT v FROM base"), "new");
  // PostgreSQL needs the whole key, with Java's connector too.
  if (!is("postgres")) {
    write("wide", {with_id(1, "old"), with_id(1, "new")});
    EXPECT_EQ(rows("SELECT v FROM wide"), "new");
  }
  EXPECT_FALSE(sink_->put(std::vector{next_record("keyless", with_id(1))}));
}

TEST_P(SqlSinkCases, AnUpsertNeverSilentlyOverwritesARowWithAnotherKey) {
  run("CREATE TABLE t (id INTEGER PRIMARY KEY, k INTEGER, v TEXT)");
  run("CREATE TABLE u (id INTEGER PRIMARY KEY, k INTEGER UNIQUE, v TEXT)");
  const auto with = [](int id, int k, const char* text) { return value::map({{"id", id}, {"k", k}, {"v", text}}); };
  start_sink({{"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  write("u", {with(1, 1, "a"), with(1, 1, "b"), with(2, 1, "c")});
  EXPECT_EQ(rows("SELECT id, v FROM u"), "1|b");
  EXPECT_EQ(worker_.reported.size(), 1U);
  start_sink({{"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id,k"}});
  const auto done = sink_->put(std::vector{next_record("t", with(1, 1, "a")), next_record("t", with(1, 2, "b"))});
  EXPECT_EQ(done.has_value(), !is("postgres"));
  EXPECT_EQ(lines_with("The records' key is (id, k), but t has the key (id)"), is("postgres") ? 0 : 1);
  if (is("mariadb")) EXPECT_EQ(rows("SELECT k, v FROM t"), "1|a");
}

TEST_P(SqlSinkCases, WarnsOfFieldsWhoseTypesNoLongerSuitTheirColumns) {
  const auto write_field = [&](const std::string& topic, const schema& type, const value& one) {
    write(topic, {value::structure(schema::structure().field("v", type), {one})});
  };
  start_sink({{"auto.create", "true"}});
  write_field("number", schema::int32(), 1);
  write_field("time", schema::int64(), std::int64_t{1});
  write_field("duration", schema::int64(), std::int64_t{1});
  EXPECT_EQ(lines_with("The field v"), 0);
  write_field("duration", schema::int64().named("io.debezium.time.MicroDuration"), std::int64_t{1});
  EXPECT_EQ(lines_with("has changed from int64 to io.debezium.time.MicroDuration"), 1);
  start_sink();
  write_field("number", schema::int64(), std::int64_t{2});
  write_field("time", schema::int64().named("io.debezium.time.MicroTimestamp"), std::int64_t{2});
  EXPECT_EQ(lines_with("can't hold all values"), is("sqlite") ? 0 : 1);
  EXPECT_EQ(lines_with("count of days or fractions"), is("sqlite") ? 0 : 1);
}

TEST_P(SqlSinkCases, RecordsThatTheDatabaseLosesUnderARunningTaskAreWrittenAgain) {
  const std::vector<record> topic = topic_from(10, 4);
  const auto write_from = [&](std::int64_t offset) { write({topic.begin() + offset, topic.end()}); };
  const auto restore = [&] {
    run("DELETE FROM t WHERE id > 10");
    run("UPDATE moldau_connect_offsets SET next_offset = 1, last_record = '1 10'");
  };
  consume({topic.begin(), topic.begin() + 3});
  for (const bool is_idle : {false, true}) {
    restore();
    if (is_idle) {
      EXPECT_TRUE(sink_->pre_commit({{"t", 0, 4}}).value().empty());
    } else {
      write_from(3);
    }
    ASSERT_EQ(worker_.positions.size(), 1U);
    write_from(std::exchange(worker_.positions, {}).back().offset);
    EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "10;11;12;13");
  }
  EXPECT_EQ(lines_with("Writing them again from offset 1"), 2);
  EXPECT_EQ(lines_with("Another task"), 0);
}

TEST_P(SqlSinkCases, WarnsOfATableThatItCreatesAgain) {
  consume(topic_from(10, 1));
  EXPECT_EQ(lines_with("lacks the earlier records"), 0);
  run("DROP TABLE t");
  worker_.store(topic_lookup::query("group_offset", "t", 0), 1);
  consume(topic_from(10, 2));
  EXPECT_EQ(lines_with("lacks the earlier records"), 1);
}

TEST_P(SqlSinkCases, WarnsOfAMissingOrEmptyTableInADatabaseWithoutItsPosition) {
  const std::vector<record> topic = topic_from(10, 2);
  const auto count_warnings = [&] {
    worker_.lines.clear();
    consume({topic.back()});
    run("DROP TABLE moldau_connect_offsets");
    return lines_with("lacks the earlier records");
  };
  EXPECT_EQ(count_warnings(), 0) << "the group has no offset, so the consumer's settings chose the start";
  worker_.store(topic_lookup::query("group_offset", "t", 0), 1);
  EXPECT_EQ(count_warnings(), 0) << "Java's connector leaves rows, but no position";
  run("DELETE FROM t");
  EXPECT_EQ(count_warnings(), 1);
  run("DROP TABLE t");
  EXPECT_EQ(count_warnings(), 1);
}

TEST_P(SqlSinkCases, ADroppedOrEmptiedTableIsFilledAgainIfTheGroupStartsOver) {
  consume(topic_from(10, 3));
  for (const bool is_released : {false, true}) {
    for (const char* const statement : {"DROP TABLE t", "DELETE FROM t", "UPDATE t SET v = 'kept'"}) {
      if (is_released) run("ALTER TABLE moldau_connect_offsets DROP COLUMN target_table");
      run(statement);
      consume(topic_from(10, 3));
      EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "10;11;12") << statement;
    }
  }
}

TEST_P(SqlSinkCases, ADrainedTableGetsNoRecordTwiceAfterACrash) {
  consume(topic_from(10, 3));
  worker_.store(topic_lookup::query("group_offset", "t", 0), 1);
  run("DELETE FROM t");
  consume(topic_from(10, 4));
  EXPECT_EQ(rows("SELECT id FROM t"), "13");
}

TEST_P(SqlSinkCases, APositionFollowsARenamedTableButProvesNothingForAnother) {
  consume(topic_from(10, 2));
  run("CREATE TABLE u (id INTEGER, v TEXT)");
  run("INSERT INTO u VALUES (1, 'other')");
  properties_["table.name.format"] = "u";
  consume(topic_from(10, 2));
  run("ALTER TABLE u RENAME TO w");
  properties_["table.name.format"] = "w";
  consume(topic_from(10, 2));
  EXPECT_EQ(rows("SELECT id FROM w ORDER BY id"), "1;10;11");
}

TEST_P(SqlSinkCases, ALostTableAmongSeveralOfAPartitionFailsTheTaskAndKeepsTheGroupsOffset) {
  std::vector<record> topic = topic_from(10, 2);
  topic.back().topic = "u";
  consume(topic);
  consume(topic);
  run("DROP TABLE u");
  EXPECT_THROW(consume(topic), std::runtime_error);
  EXPECT_TRUE(sink_->pre_commit({{"t", 0, 1}}).value().empty());
  EXPECT_EQ(rows("SELECT id FROM t"), "10");
}

TEST_P(SqlSinkCases, AFractionMayFollowAWholeNumberWithoutASchema) {
  start_sink({{"auto.create", "true"}});
  for (const value& one : {value(std::int64_t{12}), value(11.5), value(std::int64_t{9'007'199'254'740'993})}) {
    write("t", {value::map({{"n", one}})});
  }
  EXPECT_EQ(rows("SELECT count(*) FROM t WHERE n = 12 OR n = 11.5 OR n = 9007199254740993"), "3") << refusals();
}

TEST_P(SqlSinkCases, ASumIsWrittenWithItsKey) {
  const auto write_sums = [&](const char* topic, const value& key) {
    for (const value& sum : {value(std::int64_t{12}), value(23.5)}) {
      record one = next_record(topic, sum);
      one.key = key;
      write({one});
    }
  };
  const value window = value::map({{"shop", "a"}, {"start_ms", std::int64_t{60'000}}});
  start_sink({{"auto.create", "true"}});
  write_sums("plain", "a");
  write_sums("history", window);
  start_sink({{"auto.create", "true"}, {"insert.mode", "upsert"}, {"pk.mode", "record_key"}});
  write_sums("latest", window);
  EXPECT_EQ(rows("SELECT record_key FROM plain WHERE record_value IN (12, 23.5)"), "a;a") << refusals();
  EXPECT_EQ(rows("SELECT shop, start_ms FROM history WHERE record_value = 12"), "a|60000");
  EXPECT_EQ(rows("SELECT shop, start_ms FROM latest WHERE record_value = 23.5"), "a|60000");
  EXPECT_EQ(rows("SELECT count(*) FROM latest"), "1");
}

TEST_P(SqlSinkCases, UpdateNeverInsertsARow) {
  run("CREATE TABLE t (id INTEGER PRIMARY KEY)");
  start_sink({{"insert.mode", "update"}, {"pk.mode", "record_value"}});
  write("t", {value::map({{"id", 1}})});
  EXPECT_EQ(rows("SELECT count(*) FROM t"), "0");
}

TEST_P(SqlSinkCases, UnquotedNamesAreFoldedAsTheDatabaseDoes) {
  run("CREATE TABLE ORDERS (ID INTEGER)");
  run("CREATE TABLE " + admin().quoted(std::string_view("Earlier")) + " (ID INTEGER)");
  start_sink({{"auto.create", "true"}, {"quote.sql.identifiers", "never"}});
  for (const char* const topic : {"ORDERS", "Created", "Earlier"}) write(topic, {value::map({{"ID", 1}})});
  EXPECT_EQ(rows("SELECT ID FROM ORDERS UNION ALL SELECT ID FROM Created UNION ALL SELECT ID FROM " +
                 admin().quoted(std::string_view("Earlier"))),
            "1;1;1");
}

TEST_P(SqlSinkCases, ARecreatedTopicIsWrittenFromItsStartAndTheSameTopicIsNot) {
  consume(topic_from(10, 3));
  consume(topic_from(10, 4));
  EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "10;11;12;13");
  for (const int count : {5, 5, 2}) {
    const std::int64_t first = std::stoll(rows("SELECT max(id) FROM t")) + 1;
    run("DELETE FROM t");
    consume(topic_from(first, count));
    EXPECT_EQ(rows("SELECT count(*), min(id) FROM t"), std::to_string(count) + "|" + std::to_string(first));
  }
}

TEST_P(SqlSinkCases, WithoutTheLastWrittenRecordTheTopicIdDecides) {
  const auto consume_with_gap = [&](const char* topic_id, std::int64_t first_id) {
    worker_.store(topic_lookup::query("topic_id", "t", 0), topic_id);
    std::vector<record> topic = topic_from(first_id, 3);
    topic.back().original_offset = first_id;
    consume({topic.begin(), topic.end()});
  };
  consume_with_gap("first", 2);
  consume_with_gap("first", 10);
  EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "2;3;4;12");
  run("UPDATE moldau_connect_offsets SET next_offset = 3, last_record = '3 4 first'");
  consume_with_gap("second", 20);
  EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "2;3;4;12;20;21;22");
}

TEST_P(SqlSinkCases, ARestoredTopicIsWrittenFromTheGroupsOffset) {
  worker_.store(topic_lookup::query("topic_id", "t", 0), "first");
  consume(topic_from(10, 6));
  worker_.store(topic_lookup::query("group_offset", "t", 0), 2);
  run("DELETE FROM t");
  consume(topic_from(20, 7));
  EXPECT_EQ(rows("SELECT min(id), count(*) FROM t"), "22|5");
  run("DELETE FROM t");
  consume(topic_from(30, 3));
  EXPECT_EQ(rows("SELECT id FROM t"), "32");
}

TEST_P(SqlSinkCases, ARestoreIsNoticedIfATransformDropsTheRecordAtTheLastOffset) {
  worker_.store(topic_lookup::query("topic_id", "t", 0), "first");
  consume(topic_from(10, 3));
  worker_.store(topic_lookup::record_query("t", 0, 2), value::map({{"offset", 2}, {"timestamp", 22}}));
  std::vector<record> restored = topic_from(20, 3);
  restored.back().original_offset = 3;
  consume(restored);
  EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "10;11;12;20;21;22");
}

TEST_P(SqlSinkCases, UpsertsFromBeforeARestoreAreNotRepeated) {
  worker_.store(topic_lookup::query("topic_id", "t", 0), "first");
  consume(topic_from(10, 3));
  worker_.store(topic_lookup::record_query("t", 0, 0), value::map({{"offset", 0}, {"timestamp", 10}}));
  start_sink({{"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  const topic_offset assigned{"t", 0, -1};
  ASSERT_TRUE(sink_->open({&assigned, 1}));
  const auto done = sink_->put(std::vector{topic_from(20, 3).back()});
  ASSERT_FALSE(done);
  EXPECT_TRUE(done.error().message.contains("offset 0 is no newer than those")) << done.error().message;
}

TEST_P(SqlSinkCases, AValueOfAnotherTypeIsNotReinterpreted) {
  run("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)");
  start_sink({{"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  const schema dated =
      schema::structure().field("id", schema::int32()).field("v", schema::int32().named("io.debezium.time.Date"));
  write("t", {with_id(7, "kept"), value::map({{"id", "007"}, {"v", "other"}}), value::structure(dated, {8, 19755}),
              value::map({{"id", "9"}, {"v", "007"}})});
  EXPECT_EQ(rows("SELECT id, v FROM t ORDER BY id"), "7|kept;9|007");
  EXPECT_EQ(worker_.reported.size(), 2U) << refusals();
}

TEST_P(SqlSinkCases, AnUnclassifiedErrorIsTheRecordsFaultOnlyIfOtherRowsPass) {
  run("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)");
  if (is("postgres")) {
    run("CREATE FUNCTION refuse() RETURNS trigger AS $$BEGIN RAISE SQLSTATE 'U0001'; END$$ LANGUAGE plpgsql");
  }
  run("CREATE TRIGGER guard BEFORE INSERT ON t FOR EACH ROW " +
      pick("WHEN new.v = 'bad' BEGIN SELECT abs(-9223372036854775807 - 1); END",
           "WHEN (new.v = 'bad') EXECUTE FUNCTION refuse()",
           "IF new.v = 'bad' THEN SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 30001; END IF"));
  const connect::properties upserts = {{"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}};
  start_sink(upserts);
  EXPECT_FALSE(sink_->put(std::vector{next_record("t", with_id(1, "bad")), next_record("t", with_id(2, "bad"))}));
  EXPECT_EQ(refusals(), "");
  start_sink(upserts);
  write("t", {with_id(3, "bad"), with_id(4, "old"), with_id(4, "new")});
  write("t", {with_id(5, "bad")});
  EXPECT_EQ(rows("SELECT id, v FROM t"), "4|new");
  EXPECT_EQ(worker_.reported.size(), 2U);
}

TEST_P(SqlSinkCases, AnOffsetTableOfAnEarlierVersionIsContinued) {
  run("CREATE TABLE moldau_connect_offsets (connector " + admin().exact_text_type(255) + " NOT NULL, topic " +
      admin().exact_text_type(249) +
      " NOT NULL, topic_partition INTEGER NOT NULL, next_offset BIGINT NOT NULL, PRIMARY KEY (connector, topic, "
      "topic_partition))");
  run("INSERT INTO moldau_connect_offsets VALUES ('books', 't', 0, 2)");
  consume(topic_from(10, 3));
  // The earlier version writes one more record, and leaves the new column as it is.
  run("UPDATE moldau_connect_offsets SET next_offset = 4");
  consume(topic_from(10, 5));
  EXPECT_EQ(rows("SELECT id FROM t ORDER BY id"), "12;14");
}

TEST_P(SqlSinkCases, ANarrowedColumnRoundsNoValueOfTheNextBatch) {
  run("CREATE TABLE t (id INT PRIMARY KEY, v DECIMAL(10,2))");
  start_sink({{"max.retries", "0"}});
  int next_id = 0;
  const auto write_batch = [&](const char* last) {
    // Enough rows for a bulk insert.
    std::vector<value> contents(120);
    for (value& one : contents) {
      one = value::map({{"id", next_id++}, {"v", parse_decimal(&one == &contents.back() ? last : "1").value()}});
    }
    write("t", contents);
  };
  for (int i = 0; i < 5; ++i) write_batch("1.5");
  // SQLite can't change a column's type, and rounds nothing for it.
  if (!is("sqlite")) run(pick("", "ALTER TABLE t ALTER v TYPE DECIMAL(10,1)", "ALTER TABLE t MODIFY v DECIMAL(10,1)"));
  write_batch("1.25");
  EXPECT_EQ(rows("SELECT count(*) FROM t WHERE v NOT IN (1, 1.5, 1.25)"), "0");
  EXPECT_EQ(rows("SELECT count(*) FROM t"), is("sqlite") ? "720" : "719");
  EXPECT_EQ(worker_.reported.size(), is("sqlite") ? 0U : 1U) << refusals();
}

TEST_P(SqlSinkCases, ACreatedTableGetsTheFieldsThatTheFirstRecordWithoutASchemaLacks) {
  start_sink({{"auto.create", "true"}});
  write("t", {value::map({{"id", 1}, {"v", value()}}), with_id(2)});
  start_sink({{"auto.create", "true"}});
  write("t", {value::map({{"id", 3}, {"late", "y"}})});
  EXPECT_EQ(rows("SELECT id, COALESCE(v, '-'), COALESCE(late, '-') FROM t ORDER BY id"), "1|-|-;2|x|-;3|-|y")
      << refusals();
  for (const auto& [name, text] : {std::pair("auto.evolve", "false"), std::pair("errors.tolerance", "all")}) {
    start_sink({{"auto.create", "true"}, {name, text}});
    write("t", {value::map({{"id", 4}, {"other", "z"}})});
  }
  EXPECT_EQ(worker_.reported.size(), 1U);
  EXPECT_EQ(rows("SELECT other FROM t WHERE id = 4"), "z");
}

TEST_P(SqlSinkCases, ANullThatTheConverterKeepsBecomesTheDefaultOnlyInANotNullColumn) {
  run("CREATE TABLE t (a TEXT NOT NULL, b TEXT)");
  schema_parts parts = schema::string().optional().parts();
  parts.default_value = value("new");
  const schema type = schema::structure().field("a", schema(parts)).field("b", schema(parts));
  for (const char* key : {"value.converter.replace.null.with.default", "replace.null.with.default"}) {
    start_sink({{key, "false"}});
    write("t", {value::structure(type, {value(), value()})});
    EXPECT_EQ(rows("SELECT a FROM t WHERE b IS NULL"), "new");
  }
  EXPECT_EQ(worker_.reported.size(), 1U);
}

TEST_P(SqlSinkCases, APreviewTakesEveryTypeAndChangesNothing) {
  run("CREATE TABLE t (id INT PRIMARY KEY)");
  worker_.is_preview = true;
  start_sink({{"auto.create", "true"}, {"insert.mode", "upsert"}, {"pk.mode", "record_value"}, {"pk.fields", "id"}});
  const value all = value::map({{"id", 2},
                                {"n", 11.5},
                                {"yes", true},
                                {"day", value::date(1)},
                                {"at", value::timestamp(1001)},
                                {"clock", value::time(1)},
                                {"price", parse_decimal("1.25").value()},
                                {"list", value::array({1})},
                                {"nested", with_id(1)}});
  for (const char* topic : {"t", "fresh"}) write(topic, {value::map({{"id", 1}, {"n", std::int64_t{12}}}), all});
  EXPECT_EQ(refusals(), "");
  EXPECT_EQ(admin().tables({"TABLE"}, "").value().size(), 1U);
  EXPECT_EQ(admin().columns(admin().table_from("t")).value().size(), 1U);
  EXPECT_EQ(rows("SELECT id FROM t"), "");
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlSinkCases, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
