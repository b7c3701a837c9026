#include "sql/records/simple_forms.hpp"

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/utf8.hpp"
#include "moldau/core/serde.hpp"

namespace moldau::records {

using connect::bad_data;
using connect::typed_value;
using connect::value;

namespace {

template <typename Number>
result<typed_value> read_binary_number(form as, const connect::schema& type, bytes_view data) {
  if (const auto number = serde<Number>{}.read(data)) return typed_value{type, *number};
  return bad_data(fmt::format("The type {} has {} bytes, not {}.", name_of(as), sizeof(Number), data.size()));
}

/// Streams appends the window's start to the key, and a session's end before that.
result<typed_value> read_window(form as, bytes_view data) {
  static const auto window = connect::schema::structure()
                                 .field("key", connect::schema::string())
                                 .field("window_start", connect::schema::timestamp());
  static const auto session = window.field("window_end", connect::schema::timestamp());
  constexpr std::size_t time_bytes = sizeof(std::int64_t);
  const std::size_t suffix_bytes = as == form::session ? 2 * time_bytes : time_bytes;
  if (data.size() < suffix_bytes) return bad_data("the data is too short for a key with a window");
  const std::string_view key = as_text(data.first(data.size() - suffix_bytes));
  if (!connect::is_utf8(key)) return bad_data("the key before the window isn't UTF-8");
  const auto time_at = [&](std::size_t at) {
    return value::timestamp(*serde<std::int64_t>{}.read(data.subspan(at, time_bytes)));
  };
  const value start = time_at(data.size() - time_bytes);
  if (as == form::windowed) return typed_value{window, value::structure(window, {key, start})};
  return typed_value{session, value::structure(session, {key, start, time_at(key.size())})};
}

}  // namespace

result<typed_value> read_simple_form(form as, bytes_view data) {
  MOLDAU_ASSERT(as >= form::text && as <= form::session);
  // They are optional, as those of Kafka's converters are.
  static const auto text = connect::schema::string().optional();
  static const auto bytes = connect::schema::bytes().optional();
  static const auto int32 = connect::schema::int32().optional();
  static const auto int64 = connect::schema::int64().optional();
  static const auto float64 = connect::schema::float64().optional();
  switch (as) {
    case form::text:
      if (!connect::is_utf8(as_text(data))) return bad_data("the text isn't UTF-8");
      return typed_value{text, as_text(data)};
    case form::bytes:
      return typed_value{bytes, value::bytes(data)};
    case form::int32:
      return read_binary_number<std::int32_t>(as, int32, data);
    case form::int64:
      return read_binary_number<std::int64_t>(as, int64, data);
    case form::float64:
      return read_binary_number<double>(as, float64, data);
    default:
      return read_window(as, data);
  }
}

}  // namespace moldau::records
