#include "core/security/audit/event.hpp"

#include <fmt/format.h>

#include <array>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::security::audit {
namespace {

/// The code point of a character that JSON must escape, or that some readers take for a line break or a command.
std::optional<unsigned> escaped_code_point(std::string_view character) {
  const auto first = static_cast<unsigned char>(character[0]);
  if (first < 0x20 || first == 0x7f) return first;
  if (first == 0xc2 && static_cast<unsigned char>(character[1]) < 0xa0) return static_cast<unsigned char>(character[1]);
  if (character == "\u2028") return 0x2028;
  if (character == "\u2029") return 0x2029;
  return std::nullopt;
}

/// Returns whether all of `text` was written.
bool append_audit_text(std::string& out, std::string_view text, std::size_t bytes_max) {
  out += '"';
  for (std::size_t taken = 0; !text.empty() && taken < bytes_max;) {
    const std::size_t length = connect::utf8_length(text);
    const std::string_view character = text.substr(0, length == 0 ? 1 : length);
    if (length == 0) {
      out += "\ufffd";
    } else if (const auto code = escaped_code_point(character)) {
      out += fmt::format("\\u{:04x}", *code);
    } else {
      if (character == "\"" || character == "\\") out += '\\';
      out += character;
    }
    taken += character.size();
    text.remove_prefix(character.size());
  }
  out += '"';
  return text.empty();
}

constexpr std::array<std::string_view, 6> event_kind_names{"login", "denial", "change", "change", "access", "node"};
constexpr std::array<std::string_view, 4> outcome_names{"success", "failure", "denied", "unknown"};

}  // namespace

std::string format_time(std::int64_t time_ms) {
  const std::chrono::sys_time<std::chrono::milliseconds> time{std::chrono::milliseconds(time_ms)};
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::int64_t ms = (time - day).count();
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), ms / 3'600'000,
                     ms / 60'000 % 60, ms / 1000 % 60, ms % 1000);
}

json_line::json_line(std::int64_t time_ms, std::string_view event) : out_("{"), closings_("}") {
  text("time", format_time(time_ms)).text("event", event);
}

json_line::json_line(std::int64_t time_ms, event_kind kind, outcome how, const origin& from)
    : json_line(time_ms, event_kind_names[static_cast<std::size_t>(kind)]) {
  may_truncate_ = !may_have_effect(how);
  text("outcome", outcome_names[static_cast<std::size_t>(how)]);
  text("principal", from.principal.empty() ? std::nullopt : std::optional(from.principal));
  text("address", from.address).text("listener", from.listener);
}

bool json_line::is_in_outermost_array() const {
  return closings_.find(']') == closings_.size() - 1;
}

void json_line::begin_next_part() {
  const std::string head = out_.substr(line_start_, head_bytes_);
  out_.append(closings_.rbegin(), closings_.rend() - 1);
  out_ += fmt::format(",\"part\":{},\"continued\":true}}\n", part_++);
  line_start_ = out_.size();
  out_ += head;
}

bool json_line::begin_value(std::string_view key) {
  if (may_truncate_ && out_.size() > line_bytes_max) {
    is_truncated_ = true;
    return false;
  }
  if (is_in_outermost_array() && out_.size() - line_start_ - head_bytes_ > line_bytes_max) begin_next_part();
  if (!out_.ends_with('{') && !out_.ends_with('[')) out_ += ',';
  if (closings_.back() != '}') return true;
  append_audit_text(out_, key, SIZE_MAX);
  out_ += ':';
  return true;
}

json_line& json_line::text(std::string_view key, std::optional<std::string_view> value) {
  if (!begin_value(key)) return *this;
  if (!value) {
    out_ += "null";
  } else if (!append_audit_text(out_, *value, may_truncate_ ? text_bytes_max : SIZE_MAX)) {
    is_truncated_ = true;
  }
  return *this;
}

json_line& json_line::number(std::string_view key, std::int64_t value) {
  if (begin_value(key)) out_ += std::to_string(value);
  return *this;
}

json_line& json_line::flag(std::string_view key, bool value) {
  if (begin_value(key)) out_ += value ? "true" : "false";
  return *this;
}

json_line& json_line::open(std::string_view key, char opening, char closing) {
  const bool is_written = begin_value(key);
  if (is_written) out_ += opening;
  closings_ += is_written ? closing : ' ';
  if (is_in_outermost_array()) head_bytes_ = out_.size() - line_start_;
  return *this;
}

json_line& json_line::open_array(std::string_view key) {
  return open(key, '[', ']');
}

json_line& json_line::open_object(std::string_view key) {
  return open(key, '{', '}');
}

json_line& json_line::close() {
  MOLDAU_ASSERT(closings_.size() > 1);
  if (closings_.back() != ' ') out_ += closings_.back();
  closings_.pop_back();
  return *this;
}

std::string json_line::finish() && {
  MOLDAU_ASSERT(closings_.size() == 1);
  if (part_ > 1) out_ += fmt::format(",\"part\":{}", part_);
  out_ += is_truncated_ ? ",\"truncated\":true}\n" : "}\n";
  return std::move(out_);
}

}  // namespace moldau::security::audit
