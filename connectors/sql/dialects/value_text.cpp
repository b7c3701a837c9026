#include "sql/dialects/value_text.hpp"

#include <charconv>
#include <cmath>
#include <stdexcept>
#include <type_traits>

#include "common/sql/times.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::sql {

namespace {

/// The shortest text that reads back as the same number; a float's is shorter than a double's.
template <typename Number>
void append_number(std::string& to, Number number) {
  if constexpr (std::is_floating_point_v<Number>) {
    if (!std::isfinite(number)) {
      to += std::isnan(number) ? "NaN" : number > 0 ? "Infinity" : "-Infinity";
      return;
    }
  }
  char out[64];
  to.append(out, std::to_chars(out, out + sizeof out, number).ptr);
}

}  // namespace

void append_value_text(std::string& to, const connect::value& one, const time_zone& zone) {
  using connect::value_kind;
  switch (one.kind()) {
    case value_kind::string:
    case value_kind::bytes:
      to += as_text(one.bytes());
      return;
    case value_kind::float32:
      return append_number(to, static_cast<float>(one.number()));
    case value_kind::float64:
      return append_number(to, one.number());
    case value_kind::decimal:
      to += connect::decimal_text(one);
      return;
    case value_kind::date:
      to += date_text(one.integer());
      return;
    case value_kind::time:
      to += time_text(one.integer() * 1000, 3);
      return;
    case value_kind::timestamp: {
      const std::int64_t us =
          microseconds_from_ms(one.integer()).value_or(one.integer() > 0 ? infinity_us : minus_infinity_us);
      if (is_infinite(us)) {
        to += us > 0 ? "infinity" : "-infinity";
      } else {
        to += timestamp_text(zone.to_local_us(us), 3);
      }
      return;
    }
    case value_kind::null:
      return;
    case value_kind::array:
    case value_kind::map:
    case value_kind::structure:
    case value_kind::schema:
      throw std::logic_error("A nested value reached a database without database::fit");
    default:
      append_number(to, one.integer());
  }
}

}  // namespace moldau::connectors::sql
