#include "sql/query/session.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <sstream>

#include "sql/query/error_text.hpp"
#include "sql/query/resampling.hpp"
#include "sql/query/topic_catalog.hpp"
#include "sql/query/view_table.hpp"

namespace moldau::sql {
namespace {

/// Collects the first column.
struct word_sink final : result_sink {
  bool wants_text() const override { return true; }
  result<void> begin(const std::vector<std::string>&) override { return {}; }
  result<void> write(std::span<const connect::value> row) override {
    words.emplace(row.front().text());
    return {};
  }
  result<void> finish() override { return {}; }

  std::set<std::string> words;
};

bool mixes_number_and_time(std::string_view line) {
  const auto has_any = [&](std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [&](std::string_view word) { return line.contains(word); });
  };
  if (line.contains("Could not convert string '"))
    return line.contains("' to INT") && begins_with_date(line.substr(line.find('\'') + 1));
  return has_any({"BIGINT", "INTEGER", "DECIMAL", "DOUBLE"}) &&
         has_any(
             {"TIMESTAMP", "DATE", "'date_", "'strftime(", "'time_bucket(", "'year(", "'month(", "'day(", "'hour("});
}

/// Adds the remedy to DuckDB's messages for mistakes that are particular to topics.
std::unexpected<error> add_remedy(error why, const std::set<std::string>& columns) {
  const auto dotted = std::ranges::find_if(columns, [&](const std::string& name) {
    return name.contains('.') &&
           why.message.contains(fmt::format("Referenced table \"{}", name.substr(0, name.find('.'))));
  });
  const bool names_envelope = std::ranges::any_of(std::array{"before", "after", "op"}, [&](const char* field) {
    const std::string message = fold_case(why.message);
    return message.contains(fmt::format("referenced table \"{}\"", field)) ||
           message.contains(fmt::format("referenced column \"{}\"", field));
  });
  if (why.message.contains(R"(syntax error at or near "-")")) {
    why.message += "\n  a name with a hyphen needs double quotes, as in \"page-views\"";
  } else if (fold_case(why.message).contains("emit changes")) {
    why.message += "\n  a query answers once, so leave out EMIT CHANGES; 'moldau sql --follow' keeps it up to date";
  } else if (why.message.starts_with("Catalog Error: Table with name /") ||
             why.message.starts_with("Binder Error: No extension found")) {
    why.message.resize(std::min(why.message.size(), why.message.find('\n')));
    why.message +=
        "\n  name a file's format, as in read_csv('/dev/stdin') or read_json('app.log'); save a spreadsheet as CSV";
  } else if (why.message.starts_with("Catalog Error: Table with name") || why.message.contains(" base table")) {
    why.message += "\n  a statement can only read a topic; --into writes a query's result to one";
  } else if (const std::string remedy = explain_missing_operation(why.message, columns); !remedy.empty()) {
    why.message += remedy;
  } else if (names_envelope && columns.contains("_operation")) {
    why.message +=
        "\n  a change event's columns are the row after the change, so write price for after.price, and "
        "_value->>'$.before.price' for before.price"
        "\n  for op, write _operation of topic('name'), which is 'snapshot', 'insert', 'update' or 'delete'";
  } else if (why.message.starts_with("Conversion Error: Malformed JSON")) {
    why.message +=
        "\n  a field with mixed types is JSON, and text beside it must be JSON too; cast the field, as in "
        "coalesce(price::VARCHAR, 'none')";
  } else if (dotted != columns.end()) {
    why.message += fmt::format("\n  a field with a dot in its name needs double quotes, as in {}", quote_name(*dotted));
  } else if (mixes_number_and_time(why.message.substr(0, why.message.find('\n')))) {
    why.message +=
        "\n  a number is no time; epoch_ms(ts) converts milliseconds since 1970, and to_timestamp(ts) seconds";
  } else if (why.message.contains("timestamp field format") || why.message.contains("date field format")) {
    why.message += "\n  strptime reads other forms of times, as in strptime(day, '%d/%m/%Y %H:%M')";
  } else if (why.message.contains("explicit") && why.message.substr(0, why.message.find('\n')).contains("VARCHAR")) {
    why.message += "\n  to compute with text, cast it, as in created::TIMESTAMPTZ or price::DECIMAL(18,2)";
  } else if (why.message.contains("explicit") && why.message.substr(0, why.message.find('\n')).contains("JSON")) {
    why.message += "\n  a field with mixed types, such as 3 and \"3\", is JSON; cast it, as in price::DECIMAL(18,2)";
  } else if (!columns.empty() && why.message.contains("Referenced column")) {
    why.message += "\n  DESCRIBE shows a topic's columns, and --sample-all also finds its rare fields";
    why.message += "\n  text needs single quotes, as in 'paid', and a nested field a dot, as in customer.city";
  }
  return std::unexpected(std::move(why));
}

/// Runs `SET sample_all = true` and its like, which DuckDB doesn't know. Returns false for any other statement.
bool set_read_option(std::string_view text, read_options& of) {
  std::string words = fold_case(text);
  std::ranges::replace_if(words, [](char letter) { return letter == '=' || letter == '\''; }, ' ');
  std::istringstream in(words);
  std::string verb;
  std::string name;
  std::string value;
  in >> verb >> name >> value;
  if (value == "to") in >> value;
  bool* const option = name == "sample_all"         ? &of.samples_all
                       : name == "skip_bad_records" ? &of.skips_bad_records
                                                    : nullptr;
  if (verb != "set" || option == nullptr || (value != "true" && value != "false")) return false;
  *option = value == "true";
  return true;
}

}  // namespace

session::session(read_options options)
    : warn_(options.on_warning), topics_(std::make_unique<topic_catalog>(std::move(options))) {}
session::session(session&&) noexcept = default;
session::~session() = default;

result<session> session::open(read_options options, engine_options of_engine) {
  MOLDAU_TRY(records::parse_form(options.key_type));
  MOLDAU_TRY(records::parse_form(options.value_type));
  session out(std::move(options));
  of_engine.tables = out.topics_.get();
  of_engine.defers_macros = true;
  of_engine.on_warning = out.warn_;
  MOLDAU_TRY_ASSIGN(out.engine_, open_engine(of_engine));
  return out;
}

result<statement> session::parse(const std::string& text, const std::stop_token& stop) {
  topics_->begin_statement({.stop = stop});
  auto parsed = engine_->parse(text);
  if (!parsed) return add_remedy(parsed.error(), {});
  return parsed;
}

result<void> session::execute(const std::string& text, result_sink& sink, const std::stop_token& stop) {
  if (stop.stop_requested()) return fail(errc::cancelled);
  const auto done = engine_->run(text, sink, stop);
  // A sink that has had enough still uses its rows.
  if (done || done.error().code == errc::closed) MOLDAU_TRY(topics_->finish_statement());
  return done ? done : add_remedy(done.error(), seen_columns());
}

result<void> session::run(const statement& one, result_sink& sink, const std::stop_token& stop) {
  if (!one.is_query && set_read_option(one.text, topics_->options())) return {};
  topics_->begin_statement({.stop = stop, .needs_all_fields = one.may_have_star});
  if (!one.is_query) return execute(one.text, sink, stop);
  return run_with_resampling(*topics_, sink, [&](result_sink& to) { return execute(one.text, to, stop); });
}

result<void> session::write_parquet(const statement& query, const std::string& path, const std::stop_token& stop) {
  statement copy = query;
  copy.is_query = false;
  // A sum of integers is a HUGEINT, which DuckDB would write as a double.
  copy.text = fmt::format(
      "COPY (SELECT replace_type(COLUMNS(*), NULL::HUGEINT, NULL::DECIMAL(38,0)) FROM ({})) TO {} "
      "(FORMAT parquet, USE_TMP_FILE false)",
      query.text, quote_text(path));
  word_sink unused;
  auto done = run(copy, unused, stop);
  if (!done) done.error().message = tidy_error_text(done.error().message, query.text);
  return done;
}

result<write_summary> session::write_topic(const statement& query, write_options options, const std::stop_token& stop) {
  topics_->begin_statement({.stop = stop, .needs_all_fields = query.may_have_star});
  const std::string topic = options.topic;
  topic_writer writer(std::move(options), *topics_, warn_);
  const auto done = execute(query.text, writer, stop);
  // The first error is the cause.
  if (!done) static_cast<void>(writer.finish());
  writer.report_new_topic();
  writer.warn_of_tombstones();
  if (done) return write_summary{.records = writer.acknowledged_records()};
  if (const std::uint64_t count = writer.acknowledged_records()) {
    warn_(fmt::format("'{}' has got {} of the result's records, and keeps them", topic, count));
  }
  return std::unexpected(done.error());
}

result<std::set<std::string>> session::list_words(const std::stop_token& stop) {
  word_sink sink;
  MOLDAU_TRY(run({.text = "SELECT upper(keyword_name) FROM duckdb_keywords() UNION SELECT function_name FROM "
                          "duckdb_functions() WHERE function_name SIMILAR TO '[a-z]\\w+'"},
                 sink, stop));
  MOLDAU_TRY_ASSIGN(const auto tables, topics_->list_tables());
  sink.words.insert(tables.begin(), tables.end());
  return std::move(sink.words);
}

const std::set<std::string>& session::seen_columns() const {
  return topics_->seen_columns();
}

}  // namespace moldau::sql
