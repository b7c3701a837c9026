#include "admin/cli/records/record_types.hpp"

#include <fmt/format.h>

#include <array>
#include <iterator>

#include "admin/cli/text/timestamps.hpp"
#include "core/values/hex.hpp"
#include "moldau/core/serde.hpp"

namespace moldau::cli {
namespace {

struct named_type {
  std::string_view name;
  record_type type;
};
constexpr std::array named_types{
    named_type{"string", record_type::string},   named_type{"int32", record_type::int32},
    named_type{"int64", record_type::int64},     named_type{"double", record_type::floating},
    named_type{"hex", record_type::hex},         named_type{"windowed", record_type::windowed},
    named_type{"session", record_type::session},
};

/// A key of Streams: the text, then one or two times.
struct key_in_window {
  bytes_view key;
  std::int64_t start_ms = 0;
  std::optional<std::int64_t> end_ms = {};
};

std::optional<key_in_window> window_of(record_type type, bytes_view bytes) {
  constexpr std::size_t time = sizeof(std::int64_t);
  const std::size_t times = type == record_type::session ? 2 * time : time;
  if (bytes.size() < times) return std::nullopt;
  const auto time_at = [&](std::size_t at) { return *serde<std::int64_t>{}.read(bytes.subspan(at, time)); };
  key_in_window out{.key = bytes.first(bytes.size() - times), .start_ms = time_at(bytes.size() - time)};
  // Sessions have their end first.
  if (type == record_type::session) out.end_ms = time_at(out.key.size());
  return out;
}

std::string hex_of(bytes_view bytes) {
  return "0x" + values::to_hex(as_text(bytes));
}

/// Calls `show` with the number, or returns false if the size is another's.
template <typename T, typename Show>
bool with_number(bytes_view bytes, const Show& show) {
  const auto number = serde<T>{}.read(bytes);
  if (number) show(*number);
  return number.has_value();
}

template <typename Show>
bool with_any_number(record_type type, bytes_view bytes, const Show& show) {
  if (type == record_type::int32) return with_number<std::int32_t>(bytes, show);
  if (type == record_type::int64) return with_number<std::int64_t>(bytes, show);
  return type == record_type::floating && with_number<double>(bytes, show);
}

}  // namespace

result<record_type> record_type_of(std::string_view name) {
  std::string known;
  for (const named_type& each : named_types) {
    if (each.name == name) return each.type;
    known += fmt::format("{}{}", known.empty() ? "" : ", ", each.name);
  }
  return fail(errc::invalid_argument, fmt::format("'{}' is no type of keys and values: there are {}", name, known));
}

void append_as(std::string& to, record_type type, bytes_view bytes) {
  if (type == record_type::string) {
    to += as_text(bytes);
    return;
  }
  if (type == record_type::windowed || type == record_type::session) {
    if (const auto window = window_of(type, bytes)) {
      fmt::format_to(std::back_inserter(to), "{}@{}", as_text(window->key), show_timestamp(window->start_ms));
      if (window->end_ms) fmt::format_to(std::back_inserter(to), "/{}", show_timestamp(*window->end_ms));
      return;
    }
  }
  const auto append = [&](auto number) { fmt::format_to(std::back_inserter(to), "{}", number); };
  if (!with_any_number(type, bytes, append)) to += hex_of(bytes);
}

json json_as(record_type type, const std::optional<bytes_view>& bytes) {
  if (!bytes || type == record_type::string) return text_or_null(bytes);
  if (type == record_type::windowed || type == record_type::session) {
    if (const auto window = window_of(type, *bytes)) {
      json out = {{"key", text_or_null(window->key)}, {"start", window->start_ms}};
      if (window->end_ms) out["end"] = *window->end_ms;
      return out;
    }
  }
  json out;
  if (!with_any_number(type, *bytes, [&](auto number) { out = number; })) out = hex_of(*bytes);
  return out;
}

}  // namespace moldau::cli
