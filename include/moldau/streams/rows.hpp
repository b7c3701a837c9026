#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "moldau/streams/builder.hpp"
#include "moldau/streams/row.hpp"

/// Reads the topics of connectors as rows.
///
///     auto customers = ms::row_table(flow, "shop.public.customers");
///     ms::row_stream(flow, "orders")
///         .select_key([](const ms::row& order) { return order.text("customer"); })
///         .join(customers, [](const ms::row& order, const ms::row& customer) {
///           return order.with_text("country", customer.text("country"));
///         })
///         .to("orders-by-country");
///
/// A record may be JSON with or without Connect's schema, or Avro. A change event gives the row after the change, and
/// a deletion gives null. The row reaches the serde of `V` as a plain JSON object, so `V` may also be a type of your
/// own that has a JSON serde. A record that isn't a row goes to `application_options::on_read_error`.
///
/// Keys are text: the key `{"id": 7}` becomes `7`. For a key of several columns, see `row::key`.
namespace moldau::streams {

/// How rows are read. All may be left out.
struct row_options {
  /// For Avro: `moldau::schema::avro_as_json(client)`. Default: a record with a schema id is refused.
  std::function<result<std::string>(bytes_view)> registry = {};
  /// The column with the event's time, as `row::timestamp_ms` reads it. A deletion gets its partition's highest time.
  /// Default: the record's timestamp.
  std::string timestamp_column = {};
  /// As `source_options::offset_reset`.
  std::optional<client::offset_reset> offset_reset = {};
  /// Of `row_table`: whether the streams that join it wait until it is loaded, whatever the timestamps say.
  /// Default: true, unless the table has a `timestamp_column` or a history.
  std::optional<bool> load_first = {};
};

namespace detail {

[[nodiscard]] MOLDAU_API flow_position read_row_stream(const std::shared_ptr<topology>& in, std::string topic,
                                                       const serde_ptr& values, const row_options& options);
[[nodiscard]] MOLDAU_API table_position read_row_table(const std::shared_ptr<topology>& in, std::string topic,
                                                       const serde_ptr& values, const row_options& options,
                                                       const store_options& store, bool is_global);

}  // namespace detail

/// Reads each row of a topic, and each change of a row, as a record.
template <has_serde V = row>
[[nodiscard]] stream<std::string, V> row_stream(builder& flow, std::string topic, const row_options& options = {}) {
  return stream<std::string, V>(detail::read_row_stream(flow.graph(), std::move(topic), make_serde<V>(), options));
}

/// A table that follows a captured one, with its updates and deletions. It is loaded before the streams that join it.
template <has_serde V = row>
[[nodiscard]] table<std::string, V> row_table(builder& flow, std::string topic, const store_options& store = {},
                                              const row_options& options = {}) {
  return table<std::string, V>(
      detail::read_row_table(flow.graph(), std::move(topic), make_serde<V>(), options, store, false));
}

/// The same as a table that every instance holds in full.
template <has_serde V = row>
[[nodiscard]] global_table<std::string, V> global_row_table(builder& flow, std::string topic,
                                                            const store_options& store = {},
                                                            const row_options& options = {}) {
  return global_table<std::string, V>(
      detail::read_row_table(flow.graph(), std::move(topic), make_serde<V>(), options, store, true));
}

}  // namespace moldau::streams
