#include "sql/engine/json_files.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "core/values/json.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/vectors.hpp"
#include "sql/query/inference.hpp"

namespace moldau::sql::duck {
namespace {

using documents = std::vector<connect::value>;

class document_stream {
 public:
  document_stream(duckdb_v2_instance_handle instance, const std::string& arguments)
      : connection_(get(duckdb_v2_connection_create, instance)),
        texts_(start_statement(connection_, fmt::format("FROM read_json_objects({})", arguments))) {}

  /// Empty at the end. DuckDB's further columns, such as `filename`, become fields.
  documents next() {
    const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, texts_));
    if (chunk == nullptr) return {};
    const auto factory = get(duckdb_v2_connection_get_factory, connection_);
    documents out = read_texts(factory, get(duckdb_v2_data_chunk_get_vector, chunk, 0));
    for (connect::value& one : out) {
      ++count_;
      if (one.is_null()) continue;
      auto parsed = values::parse_json(one.text(), values::json_fractions::decimal);
      if (!parsed)
        throw error{errc::invalid_request, fmt::format("JSON document {}: {}", count_, parsed.error().message)};
      one = *std::move(parsed);
    }
    const std::vector<std::string> names = read_column_names(texts_);
    for (std::size_t i = 1; i < names.size(); ++i) {
      const documents cells = read_values(factory, get(duckdb_v2_data_chunk_get_vector, chunk, i));
      for (std::size_t row = 0; row < out.size(); ++row) add_field(out[row], names[i], cells[row]);
    }
    return out;
  }

 private:
  static void add_field(connect::value& document, const std::string& name, const connect::value& cell) {
    if (document.find(name) != nullptr) return;
    std::vector<connect::value::entry> entries;
    if (!has_fields(document)) entries.emplace_back("json", document);
    for (std::size_t i = 0; i < document.map_size(); ++i)
      entries.emplace_back(document.map_key(i), document.map_value(i));
    entries.emplace_back(name, cell);
    document = connect::value::map(entries);
  }

  owned<duckdb_v2_connection_handle, duckdb_v2_connection_destroy> connection_;
  owned_result texts_;
  std::uint64_t count_ = 0;
};

struct json_table final : table, std::enable_shared_from_this<json_table> {
  const std::vector<column>& columns() const override { return fields; }
  std::uint64_t estimate_rows() const override { return rows; }
  result<std::shared_ptr<table_scan>> scan(std::vector<std::size_t> chosen, const row_filter&) const override;

  duckdb_v2_instance_handle instance = nullptr;
  std::string arguments;
  std::vector<column> fields;
  /// Otherwise the only column is the whole document.
  bool has_objects = false;
  std::uint64_t rows = 0;
};

class json_reader final : public batch_reader {
 public:
  json_reader(std::shared_ptr<const json_table> of, std::span<const std::size_t> chosen)
      : of_(std::move(of)), stream_(of_->instance, of_->arguments) {
    for (const std::size_t index : chosen) buffers_.emplace_back(of_->fields.at(index));
  }

  result<std::span<const column_buffer>> read(std::size_t rows_max) override {
    const documents chunk = stream_.next();
    MOLDAU_ASSERT(chunk.size() <= rows_max);
    for (column_buffer& buffer : buffers_) {
      buffer.truncate(0);
      for (const connect::value& one : chunk) {
        if (buffer.append({}, of_->has_objects ? one[buffer.type().field] : one)) continue;
        return fail(errc::invalid_request, fmt::format("a value doesn't fit the column {}; has the JSON file changed?",
                                                       quote_name(buffer.type().name)));
      }
    }
    return buffers_;
  }

 private:
  std::shared_ptr<const json_table> of_;
  std::vector<column_buffer> buffers_;
  document_stream stream_;
};

struct json_scan final : table_scan {
  std::size_t readers_max() const override { return 1; }
  std::unique_ptr<batch_reader> add_reader() override {
    MOLDAU_ASSERT(reader != nullptr);
    return std::move(reader);
  }

  std::unique_ptr<batch_reader> reader;
};

result<std::shared_ptr<table_scan>> json_table::scan(std::vector<std::size_t> chosen, const row_filter&) const {
  auto out = std::make_shared<json_scan>();
  out->reader = std::make_unique<json_reader>(shared_from_this(), chosen);
  return out;
}

}  // namespace

std::shared_ptr<const table> open_json_files(duckdb_v2_instance_handle instance, const std::string& arguments,
                                             const std::stop_token& stop) {
  auto out = std::make_shared<json_table>();
  out->instance = instance;
  out->arguments = arguments;
  type_inference types;
  try {
    document_stream stream(instance, arguments);
    for (documents chunk = stream.next(); !chunk.empty(); chunk = stream.next()) {
      if (stop.stop_requested()) throw error{errc::cancelled, ""};
      for (const connect::value& one : chunk) types.add({}, one);
      out->rows += chunk.size();
    }
  } catch (error& why) {
    why.message.resize(std::min({why.message.size(), why.message.find("\n\nLINE "), why.message.find("\nCandidate")}));
    if (why.message.starts_with("Binder Error"))
      why.message += "\n  the types come from all rows; for DuckDB's other options, name them with columns = {...}";
    if (why.message.contains("UTF-") || why.message.contains("BOM"))
      why.message += "\n  save the file as UTF-8 without a byte order mark";
    throw;
  }
  column row = types.to_column();
  row.name = "json";
  out->has_objects = row.kind == type_kind::structure;
  out->fields = out->has_objects ? row.children : std::vector{row};
  return out;
}

}  // namespace moldau::sql::duck
