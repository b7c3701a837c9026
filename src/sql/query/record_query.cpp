#include "sql/query/record_query.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/query/column_buffer.hpp"
#include "sql/query/error_text.hpp"
#include "sql/query/names.hpp"

namespace moldau::sql {
namespace {

constexpr std::size_t cached_statements_max = 256;
constexpr std::uint64_t record_query_memory_bytes = std::uint64_t{256} << 20U;

/// The rest of DuckDB's message quotes the generated statement.
std::string without_statement(const error& why) {
  std::string out = shorten_error_text(
      why.message.substr(0, std::min(why.message.find("\n\nLINE "), why.message.find("\n\tCandidate"))));
  if (out.contains("explicit") && out.contains("VARCHAR")) {
    out += " (cast text as in created::TIMESTAMPTZ or price::DECIMAL(18,2))";
  } else if (out.contains(R"(convert string "" )") || out.contains("convert string '' ")) {
    out += " (nullif(price, '') makes an empty text null)";
  }
  return out;
}

}  // namespace

result<record_query> record_query::make(const std::string& text, bool refuses_missing_fields,
                                        const std::string& time_zone) {
  record_query out(refuses_missing_fields);
  engine_options options{.lock = engine_lock{record_query_memory_bytes, 1}};
  if (!time_zone.empty()) options.startup = {"SET GLOBAL TimeZone = " + quote_text(time_zone)};
  MOLDAU_TRY_ASSIGN(out.engine_, open_engine(options));
  MOLDAU_TRY_ASSIGN(out.plan_, plan_record_query(*out.engine_, text));
  // A record of nulls shows the mistakes that don't depend on types.
  record_shape nulls{.is_described = true};
  MOLDAU_TRY(nulls.read(out.plan_, [](std::size_t, record_part) { return connect::typed_value(); }, 0, out.checker_));
  const auto tried = out.prepare(nulls);
  const std::string mistake = tried ? "" : without_statement(tried.error());
  if (mistake.starts_with("Catalog Error")) return fail(errc::invalid_request, mistake);
  if (mistake.contains("aggregate"))
    return fail(errc::invalid_request, "the query sees one record at a time, so it can't have aggregates");
  return out;
}

result<std::unique_ptr<prepared_query>> record_query::prepare(const record_shape& shape) {
  const std::ptrdiff_t nulls = std::ranges::count(shape.select_list, record_shape::null_marker);
  // Writes `typed` for the null with that index, or for all of them.
  const auto attempt = [&](std::string_view typed, std::ptrdiff_t chosen) {
    std::string list;
    std::ptrdiff_t index = 0;
    for (const char letter : shape.select_list) {
      if (letter != record_shape::null_marker) {
        list += letter;
      } else {
        list += index++ == chosen || chosen == nulls ? typed : "NULL";
      }
    }
    return engine_->prepare(
        fmt::format("{}(SELECT {} FROM {}){}", plan_.before_input, list, prepared_query::table_name, plan_.after_input),
        shape.columns);
  };
  auto plain = attempt("NULL", nulls);
  if (plain || nulls == 0 || !plain.error().message.contains("NULL")) return plain;
  // DuckDB can't bind `year(x)` or `x[1].name` to a null without a type.
  for (const std::string_view typed : {"NULL::TIMESTAMP", "if(false, [], NULL)"}) {
    for (std::ptrdiff_t chosen = 0; chosen <= nulls; ++chosen) {
      if (auto prepared = attempt(typed, chosen)) return prepared;
    }
  }
  return plain;
}

result<record_query::group*> record_query::find_group(record_shape& shape, const part_reader& parts,
                                                      std::size_t index) {
  const group* refused = nullptr;
  // Only a query that uses text as a number pays for looking at the texts.
  for (const bool marks_numbers : {false, true}) {
    shape.marks_numbers = marks_numbers;
    MOLDAU_TRY(shape.read(plan_, parts, index, checker_));
    auto found = groups_.find(shape.key);
    if (found == groups_.end()) {
      record_shape described{.marks_numbers = marks_numbers, .is_described = true};
      MOLDAU_TRY(described.read(plan_, parts, index, checker_));
      found = groups_.emplace(shape.key, group{.columns = described.columns, .statement = prepare(described)}).first;
    }
    if (found->second.statement) return &found->second;
    if (refused == nullptr) refused = &found->second;
  }
  return fail(errc::invalid_record, without_statement(refused->statement.error()));
}

result<result_batch> record_query::execute(const group& of, std::size_t begin, std::size_t end) {
  std::vector<column_buffer> buffers(of.columns.begin(), of.columns.end());
  const connect::typed_value* next = of.values.data() + (begin * (buffers.size() - 1));
  for (std::size_t row = begin; row < end; ++row) {
    buffers[0].append_integer(static_cast<std::int64_t>(of.records[row]));
    for (std::size_t i = 1; i < buffers.size(); ++i, ++next) {
      if (!buffers[i].append(next->schema, next->value))
        return fail(errc::invalid_record, "a value isn't a valid " + type_text(of.columns[i]));
    }
  }
  MOLDAU_TRY_ASSIGN(result_batch rows, (*of.statement)->run(buffers));
  if (std::ranges::adjacent_find(rows[0], {}, &connect::value::integer) != rows[0].end())
    return fail(errc::invalid_record, "the query gives several rows for one record");
  return rows;
}

void record_query::evaluate(const group& of, std::size_t begin, std::size_t end, std::span<result<computed_row>> out) {
  auto rows = execute(of, begin, end);
  if (!rows && end - begin == 1) {
    out[of.records[begin]] = fail(errc::invalid_record, without_statement(rows.error()));
  } else if (!rows) {
    // DuckDB doesn't say which row has failed.
    const std::size_t middle = begin + ((end - begin) / 2);
    evaluate(of, begin, middle, out);
    evaluate(of, middle, end, out);
  } else {
    const auto columns = (*of.statement)->outputs().subspan(1);
    for (std::size_t row = 0; row < rows->front().size(); ++row) {
      computed_row& kept = *out[static_cast<std::size_t>(rows->front()[row].integer())];
      kept.is_kept = true;
      kept.columns = columns;
      kept.cells.reserve(columns.size());
      for (std::size_t i = 1; i < rows->size(); ++i) kept.cells.push_back(std::move((*rows)[i][row]));
    }
  }
}

result<std::vector<result<computed_row>>> record_query::run(std::size_t count, const part_reader& parts) {
  if (groups_.size() > cached_statements_max) groups_.clear();
  std::vector<result<computed_row>> out(count);
  const auto flush = [&](group& waiting) {
    if (!waiting.records.empty()) evaluate(waiting, 0, waiting.records.size(), out);
    waiting.records.clear();
    waiting.values.clear();
  };
  record_shape shape;
  for (std::size_t i = 0; i < count; ++i) {
    const result<group*> found = find_group(shape, parts, i);
    if (found) {
      (*found)->records.push_back(i);
      std::ranges::move(shape.values, std::back_inserter((*found)->values));
      if ((*found)->records.size() == prepared_query::rows_max) flush(**found);
    } else if (found.error().code == errc::invalid_record) {
      out[i] = std::unexpected(found.error());
    } else {
      groups_.clear();
      return std::unexpected(found.error());
    }
  }
  for (auto& [key, waiting] : groups_) flush(waiting);
  // After an internal error DuckDB refuses every statement. A task mustn't skip all further records for that.
  for (const result<computed_row>& row : out) {
    if (!row && row.error().message.starts_with("FATAL Error"))
      return fail(errc::unknown_server_error, row.error().message);
  }
  return out;
}

}  // namespace moldau::sql
