// Generated records, with and without schemas, go through the sink: each arrives unchanged or is refused.
// MOLDAU_SIM_SEEDS gives more seeds, and MOLDAU_SIM_FIRST the first one.

#include <cmath>
#include <cstdlib>
#include <functional>
#include <limits>
#include <random>

#include "core/values/json.hpp"
#include "numbers.hpp"
#include "pipeline.hpp"

namespace moldau::connectors::sql {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

class value_generator {
 public:
  explicit value_generator(std::uint64_t seed) : random_(seed) {}

  std::size_t below(std::size_t limit) { return random_() % limit; }

  schema any_schema(int depth = 0) {
    const std::size_t choice = below(depth < 3 ? 19 : 13);
    if (choice < 9) return schema::of(static_cast<schema_type>(choice + 1)).optional();
    if (choice == 9) return schema::decimal(static_cast<std::int32_t>(below(5))).optional();
    if (choice < 13) return one_of({schema::date(), schema::time(), schema::timestamp()}).optional();
    const schema inner = any_schema(depth + 1);
    if (choice < 17) return schema::array(inner).optional();
    if (choice == 17) return schema::map(one_of({schema::string(), schema::int32()}), inner).optional();
    return schema::structure().field("a", inner).field("b", any_schema(depth + 1)).optional();
  }

  /// Without `conforms`, the items of arrays and maps have any type, as in JSON.
  value value_of(const schema& type, bool conforms = true, int depth = 0) {
    if (type.is_optional() && below(8) == 0) return {};
    const auto item = [&](const schema& of) {
      return value_of(conforms || below(2) == 0 || depth > 2 ? of : any_schema(2), conforms, depth + 1);
    };
    std::vector<value> items;
    std::vector<value::entry> entries;
    switch (type.type()) {
      case schema_type::array:
        for (std::size_t count = below(4); count > 0; --count) items.push_back(item(type.items()));
        return value::array(items);
      case schema_type::map:
        for (auto count = static_cast<std::int32_t>(below(3)); count > 0; --count) {
          const bool has_names = type.keys().type() == schema_type::string;
          entries.emplace_back(has_names ? value("k" + std::to_string(count)) : value(count), item(type.items()));
        }
        return value::map(entries);
      case schema_type::structure:
        for (std::size_t i = 0; i < type.field_count(); ++i) items.push_back(value_of(type.field_type(i)));
        return value::structure(type, items);
      default:
        return scalar_of(type);
    }
  }

  std::string text() {
    std::string out;
    for (std::size_t count = below(4); count > 0; --count) {
      out += one_of<std::string_view>({"a", "A", " ", "\xc3\xa4", "\xf0\x9f\x8e\x84", "NULL", "'", "\"", "\\", "{", "}",
                                       ",", "\n", "?", "$1", "x\xff", std::string_view("\0", 1), "true"});
    }
    return out;
  }

  template <typename T>
  T one_of(std::initializer_list<T> choices) {
    return choices.begin()[below(choices.size())];
  }

 private:
  template <typename Integer>
  Integer integer() {
    using limits = std::numeric_limits<Integer>;
    const auto any = static_cast<Integer>(random_());
    return one_of<Integer>({0, -1, limits::min(), limits::max(), any, static_cast<Integer>(any % 100)});
  }
  template <typename Float>
  Float floating() {
    using limits = std::numeric_limits<Float>;
    const auto digits = static_cast<Float>(integer<std::int32_t>());
    const Float any = std::ldexp(digits, static_cast<int>(below(80)) - 60);
    return one_of<Float>({any, any, any, static_cast<Float>(0.1), limits::max(), limits::min(), limits::quiet_NaN(),
                          -limits::infinity()});
  }

  value scalar_of(const schema& type) {
    if (type.name() == date_name) return value::date(integer<std::int16_t>());
    if (type.name() == time_name) return value::time(static_cast<std::int32_t>(below(86'400'000)));
    if (type.name() == timestamp_name) return value::timestamp(integer<std::int32_t>() * std::int64_t{1001});
    if (type.name() == decimal_name) {
      const value whole = parse_decimal(std::to_string(integer<std::int64_t>())).value();
      return value::decimal(whole.bytes(), type.scale());
    }
    switch (type.type()) {
      case schema_type::boolean:
        return below(2) == 0;
      case schema_type::int8:
        return integer<std::int8_t>();
      case schema_type::int16:
        return integer<std::int16_t>();
      case schema_type::int32:
        return integer<std::int32_t>();
      case schema_type::int64:
        return integer<std::int64_t>();
      case schema_type::float32:
        return floating<float>();
      case schema_type::float64:
        return floating<double>();
      case schema_type::bytes:
        return value::bytes(as_bytes(text()));
      default:
        return text();
    }
  }

  std::mt19937_64 random_;
};

bool means_the_same(const value& written, const value& read);

bool has_the_same_parts(const value& written, const value& read) {
  if (written.kind() != read.kind()) return false;
  if (written.kind() == value_kind::array) return std::ranges::equal(written.items(), read.items(), means_the_same);
  for (std::size_t i = 0; i < written.map_size(); ++i) {
    const value* const found = read.find(written.map_key(i).text());
    if (found == nullptr || !means_the_same(written.map_value(i), *found)) return false;
  }
  return written.map_size() == read.map_size();
}

bool is_the_same_time(const value& written, const value& read) {
  const std::int64_t unit_ms = written.kind() == value_kind::date ? us_per_day / 1000 : 1;
  if (read.kind() == written.kind()) return read == written;
  // SQLite stores milliseconds.
  if (read.kind() != value_kind::string) return is_same_number(written.integer() * unit_ms, read);
  const auto us = written.kind() == value_kind::time ? parse_time_us(read.text()) : parse_timestamp_us(read.text());
  return us ? *us == written.integer() * unit_ms * 1000 : read.text() == std::to_string(written.integer() * unit_ms);
}

/// A column of another type holds a value in its own form, such as a number as text, or a structure as JSON.
bool means_the_same(const value& written, const value& read) {
  if (written.is_null() || read.is_null()) return written.is_null() && read.is_null();
  switch (written.kind()) {
    case value_kind::string:
    case value_kind::bytes:
      return (read.kind() == value_kind::string || read.kind() == value_kind::bytes) &&
             as_text(written.bytes()) == as_text(read.bytes());
    case value_kind::array:
    case value_kind::map:
    case value_kind::structure: {
      if (read.kind() != value_kind::string) return has_the_same_parts(written, read);
      std::string json;
      const auto stored = values::parse_json(read.text(), values::json_fractions::decimal);
      return stored && values::append_json(json, written) &&
             has_the_same_parts(values::parse_json(json, values::json_fractions::decimal).value(), *stored);
    }
    case value_kind::date:
    case value_kind::time:
    case value_kind::timestamp:
      return is_the_same_time(written, read);
    default:
      if (std::isnan(written.number())) return std::isnan(read.number()) || read.text() == "NaN";
      if (std::isinf(written.number()))
        return read.number() == written.number() || read.text() == "-Infinity" || read.text() == "-Inf";
      if (written.kind() == value_kind::boolean && read.text() == (written.boolean() ? "true" : "false")) return true;
      return written == read || is_same_number(written, read);
  }
}

class SqlGeneratedRecords : public SqlPipeline {
 protected:
  void for_each_seed(const std::function<void(value_generator&)>& scenario) {
    const auto setting = [](const char* name, std::uint64_t otherwise) {
      const char* const text = std::getenv(name);
      return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
    };
    const std::uint64_t first = setting("MOLDAU_SIM_FIRST", 1);
    const std::uint64_t count = std::max<std::uint64_t>(setting("MOLDAU_SIM_SEEDS", 0), 10);
    for (std::uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
      SCOPED_TRACE("seed " + std::to_string(seed));
      value_generator generate(seed);
      scenario(generate);
    }
  }
  std::string new_table() { return "t" + std::to_string(++table_count_); }

  /// Writes a record with each value in its field "v", and compares the table with those that weren't refused.
  /// Returns the number of rows.
  std::size_t check_table(const std::string& table, const std::vector<value>& values, const schema& type = {}) {
    const schema row_type = type ? schema::structure().field("id", schema::int32()).field("v", type) : schema();
    std::vector<value> contents;
    for (const value& one : values) {
      const auto id = static_cast<std::int32_t>(contents.size());
      contents.push_back(type ? value::structure(row_type, {id, one}) : value::map({{"id", id}, {"v", one}}));
    }
    worker_.reported.clear();
    write(table, contents);
    std::multiset<std::int64_t> ids;
    for (const auto& [refused, why] : worker_.reported) ids.insert(refused.value["id"].integer());
    // SQLite keeps text that isn't UTF-8, which only a blob can show.
    const bool is_raw =
        is("sqlite") && admin().columns({.schema = "", .name = table})->back().type == column_type::text;
    // Doubles without a schema get PostgreSQL's numeric, whose NaN a cursor can't return.
    const bool has_doubles_as_numeric =
        is("postgres") && admin().columns({.schema = "", .name = table})->back().declared.starts_with("numeric") &&
        std::ranges::all_of(values,
                            [](const value& one) { return one.is_null() || one.kind() == value_kind::float64; });
    const std::string query = is_raw ? "SELECT id, CAST(v AS BLOB) FROM " + table + " ORDER BY v IS NULL"
                              : has_doubles_as_numeric ? "SELECT id, v::float8 FROM " + table
                                                       : "SELECT * FROM " + table;
    const auto cursor = admin().query(query, {}, 0).value();
    for (auto one = cursor->next(); !one || !one->empty(); one = cursor->next()) {
      if (!one) throw std::runtime_error(one.error().message);
      const value& written = values.at(static_cast<std::size_t>(one->at(0).integer()));
      value read = one->size() > 1 ? one->at(1) : value();
      if (is_raw && !read.is_null()) read = as_text(read.bytes());
      if (one->size() > 1 && cursor->columns()[1].type == column_type::timestamp) read = as_timestamps(read);
      const column_type kind = cursor->columns().back().type;
      const bool is_empty_cell = written == value("") && read.is_null() && kind != column_type::text;
      EXPECT_TRUE(is_empty_cell || means_the_same(written, read))
          << values::to_json(written) << " became " << values::to_json(read) << " in "
          << cursor->columns().back().declared;
      ids.insert(one->at(0).integer());
    }
    EXPECT_EQ(ids.size(), values.size()) << refusals();
    EXPECT_EQ(std::set(ids.begin(), ids.end()).size(), values.size()) << refusals();
    return values.size() - worker_.reported.size();
  }

 private:
  /// A cursor gives microseconds.
  static value as_timestamps(const value& read) {
    if (read.kind() != value_kind::array) return read.is_null() ? read : value::timestamp(read.integer() / 1000);
    std::vector<value> items;
    for (const value& one : read.items()) items.push_back(as_timestamps(one));
    return value::array(items);
  }

  int table_count_ = 0;
};

TEST_P(SqlGeneratedRecords, ValuesOfOneTypeArriveInTheColumnThatTheSinkCreatesOrAreRefused) {
  start_sink({{"auto.create", "true"}, {"auto.evolve", "true"}});
  std::size_t written = 0;
  std::size_t stored = 0;
  for_each_seed([&](value_generator& generate) {
    const schema type = generate.any_schema();
    // Without a schema, the null creates the table, and the next value adds the column.
    std::vector<value> values(1);
    while (values.size() < 12) values.push_back(generate.value_of(type));
    for (const schema& given : {type, schema()}) {
      const std::string table = new_table();
      written += values.size();
      stored += check_table(table, values, given);
      run("DROP TABLE " + table);
    }
  });
  EXPECT_GT(2 * stored, written) << "most values must arrive";
}

TEST_P(SqlGeneratedRecords, ValuesOfAnyShapeArriveInAnExistingColumnOrAreRefused) {
  std::vector<std::string> types = {"TEXT"};
  if (!is("sqlite")) types.insert(types.end(), {"BIGINT", "DOUBLE PRECISION", pick("", "bytea", "BLOB")});
  std::map<std::string, std::string> tables;
  for (const std::string& type : types) {
    tables[type] = new_table();
    run("CREATE TABLE " + tables[type] + " (id INTEGER, v " + type + ")");
  }
  start_sink();
  for_each_seed([&](value_generator& generate) {
    std::vector<value> values = {value()};
    while (values.size() < 16) values.push_back(generate.value_of(generate.any_schema(), false));
    for (const auto& [type, table] : tables) {
      EXPECT_GT(check_table(table, values), 0U);
      run("DELETE FROM " + table);
    }
  });
}

TEST_P(SqlGeneratedRecords, UpsertsAndDeletesWithKeysOfAnyShapeLeaveTheRowsOfTheAcceptedOnes) {
  start_sink({{"auto.create", "true"},
              {"insert.mode", "upsert"},
              {"delete.enabled", "true"},
              {"pk.mode", "record_key"},
              {"pk.fields", "k"}});
  const schema row_type = schema::structure().field("n", schema::int64());
  const schema narrow_key = schema::structure().field("k", schema::string());
  const schema wide_key = schema::structure().field("other", schema::int32()).field("k", schema::string());
  for_each_seed([&](value_generator& generate) {
    const std::string table = new_table();
    std::vector<record> records;
    std::vector<std::string> keys;
    for (std::int64_t n = 0; n < 30; ++n) {
      keys.push_back(n > 0 && generate.below(4) == 0 ? generate.text()
                                                     : generate.one_of({"a", "A", "a ", "\xc3\xa4", "", " "}));
      const value key = keys.back();
      const value content = generate.one_of({value(), value::structure(row_type, {n}), value::map({{"n", n}})});
      record& one = records.emplace_back(next_record(table, n == 0 ? value::structure(row_type, {n}) : content));
      one.key = generate.one_of({key, value::map({{"other", 1}, {"k", key}}), value::structure(narrow_key, {key}),
                                 value::structure(wide_key, {1, key})});
      if (generate.below(2) == 0) one.key_schema = one.key.type();
    }
    worker_.reported.clear();
    write(records);
    std::map<std::string, std::int64_t> expected;
    for (const record& one : records) {
      const std::string& key = keys[static_cast<std::size_t>(one.offset)];
      if (std::ranges::any_of(worker_.reported, [&](const auto& each) { return each.first.offset == one.offset; })) {
        EXPECT_TRUE(key.contains('\0') || key.contains('\xff')) << refusals();
      } else if (one.value.is_null()) {
        expected.erase(key);
      } else {
        expected[key] = one.value["n"].integer();
      }
    }
    std::map<std::string, std::int64_t> stored;
    {
      const auto cursor =
          admin().query("SELECT " + pick("CAST(k AS BLOB)", "k", "k") + ", n FROM " + table, {}, 0).value();
      for (row one = cursor->next().value(); !one.empty(); one = cursor->next().value()) {
        stored[std::string(as_text(one[0].bytes()))] = one[1].integer();
      }
    }
    EXPECT_EQ(stored, expected);
    run("DROP TABLE " + table);
  });
}

INSTANTIATE_TEST_SUITE_P(Databases, SqlGeneratedRecords, testing::Values("sqlite", "postgres", "mariadb"),
                         [](const auto& of) { return std::string(of.param); });

}  // namespace
}  // namespace moldau::connectors::sql
