#include "sql/engine/batch_query.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <optional>

#include "sql/engine/row_cells.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/error_text.hpp"

namespace moldau::sql::duck {
namespace {

std::string print_type(duckdb_v2_logical_type_handle type) {
  std::string text(get(duckdb_v2_logical_type_to_text, type, nullptr, 0) + 1, '\0');
  text.resize(get(duckdb_v2_logical_type_to_text, type, text.data(), text.size()));
  return text;
}

/// Like `get`, but the error's code tells a bad row from a lack of memory and from a fault of the engine.
template <typename Handle, typename Function, typename... Arguments>
Handle get_from_rows(Function function, Arguments&&... arguments) {
  Handle out{};
  duckdb_v2_error_info_handle info = nullptr;
  const DUCKDB_V2_ERROR code = function(std::forward<Arguments>(arguments)..., &out, &info);
  const owned<duckdb_v2_error_info_handle, duckdb_v2_error_info_destroy> owner(info);
  if (code == DUCKDB_V2_ERROR_NONE) return out;
  duckdb_v2_str text{};
  duckdb_v2_error_info_get_text(info, &text);
  // The rest quotes the generated statement, which the user hasn't written.
  std::string message = shorten_error_text(std::string(view(text).substr(0, view(text).find("\n\nLINE "))));
  switch (code) {
    case DUCKDB_V2_ERROR_INPUT_INVALID:
    case DUCKDB_V2_ERROR_INPUT_OUT_OF_RANGE:
    case DUCKDB_V2_ERROR_TYPE_CONVERSION:
    case DUCKDB_V2_ERROR_TYPE_DECIMAL:
    case DUCKDB_V2_ERROR_TYPE_DIVIDE_BY_ZERO:
      throw error{errc::invalid_record, std::move(message)};
    case DUCKDB_V2_ERROR_RESOURCE_OUT_OF_MEMORY:
      throw error{errc::message_too_large, std::move(message)};
    default:
      throw error{errc::invalid_request, std::move(message)};
  }
}

/// One input of a query.
class batch_table {
 public:
  batch_table(duckdb_v2_factory_handle factory, std::span<const std::string> types) : factory_(factory) {
    for (const std::string& type : types) types_.push_back(owned_types_.emplace_back(parse_type(factory, type)));
    types_.push_back(owned_types_.emplace_back(parse_type(factory, "BIGINT")));
    rows_.emplace(get(duckdb_v2_column_data_collection_create, factory, types_.data(), types_.size()));
  }

  void bind(const owned_statement& statement, const std::string& name) {
    std::vector<std::string> names;
    for (std::size_t i = 0; i + 1 < types_.size(); ++i) names.push_back(fmt::format("c{}", i));
    names.emplace_back("w");
    std::vector<duckdb_v2_str> views;
    for (const std::string& one : names) views.push_back({one.data(), one.size()});
    call(duckdb_v2_statement_add_collection, statement, str(name), *rows_, views.data(), views.size());
  }

  void fill(const row_batch& from) {
    const owned<duckdb_v2_column_data_collection_append_state_handle,
                duckdb_v2_column_data_collection_append_state_destroy>
        state(get(duckdb_v2_column_data_collection_append_state_create, *rows_));
    std::vector<std::string_view> rests;
    std::vector<cell_content> cells;
    for (std::size_t first = 0; first < from.size(); first += prepared_query::rows_max) {
      const std::size_t count = std::min(prepared_query::rows_max, from.size() - first);
      const owned_chunk chunk(get(duckdb_v2_data_chunk_create, factory_, types_.data(), types_.size()));
      rests.resize(count);
      cells.resize(count);
      for (std::size_t row = 0; row < count; ++row) rests[row] = from.row(first + row);
      for (std::size_t i = 0; i + 1 < types_.size(); ++i) {
        for (std::size_t row = 0; row < count; ++row) cells[row] = take_cell(rests[row]);
        write_cells(cells, get(duckdb_v2_data_chunk_get_vector, chunk, i));
      }
      const auto last = get(duckdb_v2_data_chunk_get_vector, chunk, types_.size() - 1);
      call(duckdb_v2_vector_set_size, last, count);
      auto* const weights = static_cast<std::int64_t*>(get(duckdb_v2_vector_get_data_mutable, last));
      for (std::size_t row = 0; row < count; ++row) weights[row] = from.weight(first + row);
      call(duckdb_v2_column_data_collection_append, *rows_, state, chunk);
    }
  }

  void clear() { call(duckdb_v2_column_data_collection_reset, *rows_); }

 private:
  duckdb_v2_factory_handle factory_;
  std::vector<owned_type> owned_types_;
  std::vector<duckdb_v2_logical_type_handle> types_;
  std::optional<owned<duckdb_v2_column_data_collection_handle, duckdb_v2_column_data_collection_destroy>> rows_;
};

class batch_query final : public row_query {
 public:
  batch_query(duckdb_v2_connection_handle connection, const row_query_text& query)
      : factory_(get(duckdb_v2_connection_get_factory, connection)), key_count_(query.key_count) {
    const owned_statement parsed = parse_statement(connection, query.text);
    for (std::size_t i = 0; i < query.input_types.size(); ++i)
      tables_.emplace_back(factory_, query.input_types[i]).bind(parsed, fmt::format("moldau_input_{}", i));
    plan_.emplace(get(duckdb_v2_prepared_statement_create, connection, parsed, false));
    const owned<duckdb_v2_schema_handle, duckdb_v2_schema_destroy> fields(get(duckdb_v2_result_get_schema, start()));
    for (std::size_t i = 0; i < get(duckdb_v2_schema_get_count, fields); ++i) {
      duckdb_v2_str name{};
      const duckdb_v2_logical_type_handle types[] = {get(duckdb_v2_schema_get_field, fields, i, &name)};
      const owned_chunk chunk(get(duckdb_v2_data_chunk_create, factory_, types, 1));
      check_storable(get(duckdb_v2_data_chunk_get_vector, chunk, 0));
      output_types_.push_back(print_type(types[0]));
    }
    if (output_types_.back() != "BIGINT")
      throw error{errc::invalid_request, "a query over rows must end with a weight"};
    output_types_.pop_back();
  }

  const std::vector<std::string>& output_types() const override { return output_types_; }

  result<void> run(std::span<const row_batch* const> inputs, row_batch& out, std::size_t rows_max,
                   std::size_t bytes_max) override {
    return for_each_chunk(inputs, [&](const owned_chunk& chunk) {
      read_rows(chunk, key_count_, out);
      if (out.size() <= rows_max && out.size_bytes() <= bytes_max) return;
      throw error{errc::message_too_large,
                  fmt::format("one step produces more than {} rows or {} MiB", rows_max, bytes_max >> 20U)};
    });
  }

  result<result_batch> read_values(const row_batch& input) override {
    result_batch out(output_types_.size() + 1);
    const row_batch* const inputs[] = {&input};
    MOLDAU_TRY(for_each_chunk(inputs, [&](const owned_chunk& chunk) {
      for (std::size_t i = 0; i < out.size(); ++i) {
        std::ranges::move(duck::read_values(factory_, get(duckdb_v2_data_chunk_get_vector, chunk, i)),
                          std::back_inserter(out[i]));
      }
    }));
    return out;
  }

 private:
  owned_result start() {
    return owned_result(
        get_from_rows<duckdb_v2_result_handle>(duckdb_v2_prepared_statement_execute, *plan_, nullptr, nullptr, 0));
  }

  template <typename Visit>
  result<void> for_each_chunk(std::span<const row_batch* const> inputs, const Visit& visit) {
    const auto done = catch_errors([&] {
      for (std::size_t i = 0; i < tables_.size(); ++i) tables_[i].fill(*inputs[i]);
      const owned_result answer = start();
      while (true) {
        const owned_chunk chunk(get_from_rows<duckdb_v2_data_chunk_handle>(duckdb_v2_result_fetch_chunk, answer));
        if (chunk == nullptr) return;
        visit(chunk);
      }
    });
    MOLDAU_TRY(catch_errors([&] {
      for (batch_table& table : tables_) table.clear();
    }));
    return done;
  }

  duckdb_v2_factory_handle factory_;
  std::size_t key_count_;
  std::deque<batch_table> tables_;
  std::optional<owned<duckdb_v2_prepared_statement_handle, duckdb_v2_prepared_statement_destroy>> plan_;
  std::vector<std::string> output_types_;
};

}  // namespace

std::unique_ptr<row_query> prepare_row_query(duckdb_v2_connection_handle connection, const row_query_text& query) {
  return std::make_unique<batch_query>(connection, query);
}

std::vector<std::vector<std::string>> read_text_rows(duckdb_v2_connection_handle connection, const std::string& text) {
  const auto factory = get(duckdb_v2_connection_get_factory, connection);
  const owned_result answer = start_statement(connection, text);
  std::vector<std::vector<std::string>> rows;
  while (true) {
    const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, answer));
    if (chunk == nullptr) return rows;
    const std::size_t first = rows.size();
    rows.resize(first + get(duckdb_v2_data_chunk_get_size, chunk));
    for (std::size_t i = 0; i < get(duckdb_v2_data_chunk_get_vector_count, chunk); ++i) {
      const auto texts = read_texts(factory, get(duckdb_v2_data_chunk_get_vector, chunk, i));
      for (std::size_t row = first; row < rows.size(); ++row) rows[row].emplace_back(texts.at(row - first).text());
    }
  }
}

}  // namespace moldau::sql::duck
