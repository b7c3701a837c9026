#include "sql/engine/prepared.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <vector>

#include "core/values/copy_marks.hpp"
#include "sql/engine/nesting.hpp"
#include "sql/engine/statements.hpp"
#include "sql/engine/vectors.hpp"

namespace moldau::sql::duck {
namespace {

using connect::schema;

owned_value type_parameter(duckdb_v2_logical_type_handle type, std::size_t index, duckdb_v2_str* name = nullptr) {
  duckdb_v2_str unused{};
  return owned_value(get(duckdb_v2_logical_type_get_param, type, index, name != nullptr ? name : &unused));
}

schema to_schema(duckdb_v2_logical_type_handle type) {
  const auto child = [&](std::size_t index, duckdb_v2_str* name = nullptr) {
    return to_schema(owned_type(get(duckdb_v2_value_get_type, type_parameter(type, index, name)))).optional();
  };
  switch (get(duckdb_v2_logical_type_get_id, type)) {
    case DUCKDB_V2_LOGICAL_TYPE_ID_BOOLEAN:
      return schema::boolean();
    case DUCKDB_V2_LOGICAL_TYPE_ID_TINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_SMALLINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UTINYINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_USMALLINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTEGER:
      return schema::int32();
    case DUCKDB_V2_LOGICAL_TYPE_ID_UINTEGER:
    case DUCKDB_V2_LOGICAL_TYPE_ID_BIGINT:
      return schema::int64();
    case DUCKDB_V2_LOGICAL_TYPE_ID_FLOAT:
      return schema::float32();
    case DUCKDB_V2_LOGICAL_TYPE_ID_DOUBLE:
      return schema::float64();
    case DUCKDB_V2_LOGICAL_TYPE_ID_HUGEINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UBIGINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UHUGEINT:
    case DUCKDB_V2_LOGICAL_TYPE_ID_BIGNUM:
      return schema::decimal(0);
    case DUCKDB_V2_LOGICAL_TYPE_ID_DECIMAL:
      return schema::decimal(get(duckdb_v2_value_get_utinyint, type_parameter(type, 1)))
          .parameter("connect.decimal.precision",
                     std::to_string(get(duckdb_v2_value_get_utinyint, type_parameter(type, 0))));
    case DUCKDB_V2_LOGICAL_TYPE_ID_DATE:
      return schema::date();
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIME:
      return schema::int64().named("io.debezium.time.MicroTime");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_SEC:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_MS:
      return schema::timestamp();
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP:
      return schema::int64().named("io.debezium.time.MicroTimestamp");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_NS:
      return schema::int64().named("io.debezium.time.NanoTimestamp");
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ_NS:
      return schema::string().named("io.debezium.time.ZonedTimestamp");
    case DUCKDB_V2_LOGICAL_TYPE_ID_INTERVAL:
      return schema::string().parameter(values::postgres_type_parameter, "interval");
    case DUCKDB_V2_LOGICAL_TYPE_ID_BLOB:
      return schema::bytes();
    case DUCKDB_V2_LOGICAL_TYPE_ID_LIST:
      return schema::array(child(0));
    case DUCKDB_V2_LOGICAL_TYPE_ID_MAP:
      return schema::map(child(0).optional(false), child(1));
    case DUCKDB_V2_LOGICAL_TYPE_ID_STRUCT: {
      schema out = schema::structure();
      for (std::size_t i = 0; i < get(duckdb_v2_logical_type_get_param_count, type); ++i) {
        duckdb_v2_str name{};
        const schema field = child(i, &name);
        out = out.field(view(name), field);
      }
      return out;
    }
    case DUCKDB_V2_LOGICAL_TYPE_ID_ARRAY:
    case DUCKDB_V2_LOGICAL_TYPE_ID_TUPLE:
    case DUCKDB_V2_LOGICAL_TYPE_ID_UNION:
    case DUCKDB_V2_LOGICAL_TYPE_ID_VARIANT:
      break;
    default:
      if (view(get(duckdb_v2_logical_type_get_name, type)) != "JSON") return schema::string();
  }
  return schema::string().named("io.debezium.data.Json");
}

/// DuckDB reuses a plan over a collection, but binds a table function again for each run.
class collection_query final : public prepared_query {
 public:
  collection_query(duckdb_v2_connection_handle connection, const std::string& text, std::span<const column> inputs)
      : factory_(get(duckdb_v2_connection_get_factory, connection)) {
    for (const column& input : inputs)
      types_.push_back(owned_types_.emplace_back(parse_type(factory_, type_text(input))));
    rows_.emplace(get(duckdb_v2_column_data_collection_create, factory_, types_.data(), types_.size()));
    const owned_statement parsed = parse_statement(connection, text);
    call(duckdb_v2_statement_add_collection, parsed, str(table_name), *rows_, nullptr, 0);
    plan_.emplace(get(duckdb_v2_prepared_statement_create, connection, parsed, false));
    const owned<duckdb_v2_schema_handle, duckdb_v2_schema_destroy> fields(get(duckdb_v2_result_get_schema, start()));
    for (std::size_t i = 0; i < get(duckdb_v2_schema_get_count, fields); ++i) {
      duckdb_v2_str name{};
      const auto type = get(duckdb_v2_schema_get_field, fields, i, &name);
      outputs_.push_back({std::string(view(name)), to_schema(type).optional()});
    }
  }

  std::span<const result_column> outputs() const override { return outputs_; }

  result<result_batch> run(std::span<const column_buffer> inputs) override {
    result_batch out(outputs_.size());
    const auto done = catch_errors([&] {
      for (const column_buffer& input : inputs) check_nesting(input);
      fill(inputs);
      const owned_result answer = start();
      while (out[0].size() <= inputs[0].size()) {
        const owned_chunk chunk(get(duckdb_v2_result_fetch_chunk, answer));
        if (chunk == nullptr) return;
        for (std::size_t i = 0; i < out.size(); ++i) {
          std::ranges::move(read_values(factory_, get(duckdb_v2_data_chunk_get_vector, chunk, i)),
                            std::back_inserter(out[i]));
        }
      }
    });
    MOLDAU_TRY(catch_errors([&] { call(duckdb_v2_column_data_collection_reset, *rows_); }));
    MOLDAU_TRY(done);
    return out;
  }

 private:
  owned_result start() { return owned_result(get(duckdb_v2_prepared_statement_execute, *plan_, nullptr, nullptr, 0)); }

  void fill(std::span<const column_buffer> inputs) {
    const owned_chunk chunk(get(duckdb_v2_data_chunk_create, factory_, types_.data(), types_.size()));
    for (std::size_t i = 0; i < inputs.size(); ++i)
      write_vector(inputs[i], get(duckdb_v2_data_chunk_get_vector, chunk, i));
    const owned<duckdb_v2_column_data_collection_append_state_handle,
                duckdb_v2_column_data_collection_append_state_destroy>
        state(get(duckdb_v2_column_data_collection_append_state_create, *rows_));
    call(duckdb_v2_column_data_collection_append, *rows_, state, chunk);
  }

  duckdb_v2_factory_handle factory_;
  std::vector<owned_type> owned_types_;
  std::vector<duckdb_v2_logical_type_handle> types_;
  std::optional<owned<duckdb_v2_column_data_collection_handle, duckdb_v2_column_data_collection_destroy>> rows_;
  std::optional<owned<duckdb_v2_prepared_statement_handle, duckdb_v2_prepared_statement_destroy>> plan_;
  std::vector<result_column> outputs_;
};

}  // namespace

std::unique_ptr<prepared_query> prepare_query(duckdb_v2_connection_handle connection, const std::string& text,
                                              std::span<const column> inputs) {
  return std::make_unique<collection_query>(connection, text, inputs);
}

}  // namespace moldau::sql::duck
