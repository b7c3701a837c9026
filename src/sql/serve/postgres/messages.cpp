#include "sql/serve/postgres/messages.hpp"

#include <fmt/format.h>

#include "sql/serve/data_source.hpp"
#include "sql/serve/earlier_writes.hpp"

namespace moldau::serve::postgres {
namespace {

std::string_view classify_engine_error(std::string_view message) {
  static constexpr std::pair<std::string_view, std::string_view> states[] = {
      {"Parser Error", "42601"},        {"Referenced column", "42703"},   {"Function with name", "42883"},
      {"No function matches", "42883"}, {"Conversion Error", "22P02"},    {"Out of Range Error", "22003"},
      {"Division by zero", "22012"},    {"Out of Memory Error", "53200"}, {"Permission Error", "42501"},
      {"Invalid Input Error", "22023"}};
  message = message.substr(0, message.find('\n'));
  for (const auto& [words, state] : states) {
    if (message.contains(words)) return state;
  }
  return "42000";
}

std::string_view choose_state(const error& of) {
  switch (of.code) {
    case errc::invalid_request:
      return classify_engine_error(of.message);
    case errc::invalid_argument:
      return "22P02";
    case errc::invalid_record:
      return "22000";
    case errc::unknown_topic_or_partition:
      return "42P01";
    case errc::topic_authorization_failed:
      return "42501";
    case errc::sasl_authentication_failed:
      return "28P01";
    case errc::throttling_quota_exceeded:
      return "28000";
    case errc::cancelled:
    case errc::request_timed_out:
      return "57014";
    case errc::message_too_large:
      return limit_exceeded;
    case read_only_code:
      return "25006";
    case stopped_view_code:
      return "55000";
    default:
      return "58000";
  }
}

}  // namespace

failure to_failure(const error& from) {
  return {choose_state(from), from.message.empty() ? std::string(name(from.code)) : from.message};
}

void append_report(std::string& to, std::string_view severity, const failure& what) {
  const length_prefix message(to, severity == "WARNING" ? 'N' : 'E');
  append_string(to += 'S', severity);
  append_string(to += 'V', severity);
  append_string(to += 'C', what.state);
  append_string(to += 'M', what.message);
  // Drivers know by this name that they must prepare the statement again.
  if (what.message.starts_with("cached plan")) append_string(to += 'R', "RevalidateCachedQuery");
  to += '\0';
}

outcome<std::optional<message>> find_message(std::string_view input, bool has_type, std::size_t size_bytes_max) {
  const std::size_t start = has_type ? 1 : 0;
  if (input.size() < start + 4) return std::nullopt;
  const auto length = body_reader(input.substr(start)).take<std::uint32_t>();
  if (length < 4 || length > size_bytes_max)
    return refuse(protocol_violation, fmt::format("a message must have 4 to {} bytes", size_bytes_max));
  if (input.size() < start + length) return std::nullopt;
  return message{has_type ? input[0] : '\0', input.substr(start + 4, length - 4), start + length};
}

}  // namespace moldau::serve::postgres
