#pragma once

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/query/inference.hpp"
#include "sql/query/source_types.hpp"
#include "sql/records/view_header.hpp"
#include "sql/serve/copy/copy_builder.hpp"
#include "sql/serve/data_source.hpp"

/// A view without a broker, for the tests and the fuzz target.
namespace moldau::serve::sample {

inline constexpr std::string_view header =
    R"({"name":"totals","key":{"id":"int64"},"value":{"id":"int64","total":"int64","note":"string"}})";

inline table_shape make_shape(std::string_view of = header) {
  sql::topic_layout layout{.keys = {.is_key = true}, .view_header = std::string(of)};
  sql::type_inference row;
  const connect::schema type = records::read_view_header(of).value().value;
  row.add_schema(type);
  for (sql::column& field : row.to_column().children) {
    sql::set_source_type(field, sql::read_source_type(type.field_type(layout.columns.size())));
    layout.add(sql::column_source::field, std::move(field));
  }
  return {"topic", std::move(layout)};
}

struct record {
  std::int64_t at = 0;
  std::string key;
  std::optional<std::string> value;
  std::string_view types = header;

  result<void> add_to(copy_builder& builder) const {
    const header_view typed{records::view_header_name, as_bytes(types)};
    record_view view{.offset = offset(at), .key = as_bytes(key), .headers = {&typed, types.empty() ? 0U : 1U}};
    if (value) view.value = as_bytes(*value);
    return builder.add(partition_id(0), view);
  }
};

inline std::string key_of(std::int64_t id) {
  return fmt::format(R"({{"id":{}}})", id);
}

inline std::string row_of(std::int64_t id, std::int64_t total, std::string_view note = "") {
  return fmt::format(R"({{"id":{},"total":{},"note":"{}"}})", id, total, note);
}

/// Has the view `totals` with the ids 1 to 3. It notes each query, and answers it with three numbers.
class source final : public data_source {
 public:
  source() {
    copy_builder builder(copy_, 1);
    for (std::int64_t id = 1; id <= 3; ++id) record{id, key_of(id), row_of(id, id * 10, "a")}.add_to(builder).value();
    builder.finish_loading().value();
  }

  std::optional<table_state> find_open(std::string_view name) override {
    return name == "totals" ? std::optional(table_state{copy_}) : std::nullopt;
  }
  rt::task<result<table_state>> open(std::string name, bool, std::stop_token) override {
    if (name != "totals") co_return fail(errc::unknown_topic_or_partition, "there is no such view");
    co_return table_state{copy_};
  }
  rt::task<result<std::shared_ptr<const query_answer>>> query(query_request request, std::stop_token) override {
    auto out = std::make_shared<query_answer>();
    out->result.fields = {{.name = "n", .kind = result_kind::int64}};
    out->result.parameters.resize(request.arguments.size());
    for (std::int64_t number = 1; number <= 3 && !request.only_describes; ++number) {
      sql::append_fixed_cell(out->result.rows.open_row(), number);
      out->result.rows.finish_row(1);
    }
    queries.push_back(std::move(request));
    co_return out;
  }
  void count_lookup() override { ++lookups; }

  std::vector<query_request> queries;
  int lookups = 0;

 private:
  block_store blocks_{INT64_MAX, ""};
  std::shared_ptr<table_copy> copy_ = std::make_shared<table_copy>(make_shape(), blocks_);
};

}  // namespace moldau::serve::sample
