#include "streams/state/waiting_records.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/state/big_endian.hpp"

/// A row's key is the place: four int64. Its value has the record's offset and timestamp (int64), and then its topic,
/// key, value and each header's name and value. Each of those begins with its size (int32), which is -1 for null.
namespace moldau::streams {
namespace {

constexpr std::string_view waiting_records_format = "a store of waiting records";
constexpr std::size_t first_rows_max = 256;
constexpr std::size_t first_rows_max_bytes = 64 * 1024;

void append_waiting_field(std::vector<std::byte>& to, std::optional<bytes_view> field) {
  append_number(to, field ? static_cast<std::int32_t>(field->size()) : std::int32_t{-1});
  if (field) to.insert(to.end(), field->begin(), field->end());
}

std::optional<bytes_view> take_waiting_field(bytes_view& from) {
  MOLDAU_ASSERT(from.size() >= sizeof(std::int32_t));
  const auto size = number_at<std::int32_t>(from, 0);
  from = from.subspan(sizeof(size));
  if (size < 0) return std::nullopt;
  MOLDAU_ASSERT(from.size() >= static_cast<std::size_t>(size));
  const bytes_view field = from.first(static_cast<std::size_t>(size));
  from = from.subspan(field.size());
  return field;
}

waiting_records::place place_of_row(bytes_view key) {
  MOLDAU_ASSERT(key.size() == 4 * sizeof(std::int64_t));
  const auto part = [&](std::size_t index) { return number_at<std::int64_t>(key, index * sizeof(std::int64_t)); };
  return {.time_ms = part(0), .written = {.time_ms = part(1), .rank = part(2)}, .number = part(3)};
}

}  // namespace

bytes_view waiting_records::key_of(place at) {
  key_.clear();
  for (const std::int64_t part : {at.time_ms, at.written.time_ms, at.written.rank, at.number})
    append_number(key_, part);
  return key_;
}

void waiting_records::start(place taken) {
  parts_.rows.walk({}, {}, [this](bytes_view key, bytes_view, std::int64_t) {
    ++size_;
    highest_ms_ = place_of_row(key).time_ms;
    return true;
  });
  load_first_rows();
  while (!is_empty() && first_.begin()->first <= taken) erase(take_first().at);
  last_taken_ = taken;
}

std::int64_t waiting_records::find_unused_number() {
  std::int64_t out = 0;
  parts_.rows.walk({}, {}, [&](bytes_view key, bytes_view, std::int64_t) {
    out = std::max(out, place_of_row(key).number + 1);
    return true;
  });
  return out;
}

bool waiting_records::is_first_full() const {
  return first_.size() >= first_rows_max || first_bytes_ >= first_rows_max_bytes;
}

void waiting_records::load_first_rows() {
  has_later_rows_ = false;
  const place from{.time_ms = std::max<std::int64_t>(last_taken_.time_ms, 0),
                   .written = last_taken_.written,
                   .number = last_taken_.number + 1};
  parts_.rows.walk(key_of(from), {}, [&](bytes_view key, bytes_view value, std::int64_t) {
    has_later_rows_ = is_first_full();
    if (has_later_rows_) return false;
    first_.emplace_hint(first_.end(), place_of_row(key), as_text(value));
    first_bytes_ += value.size();
    return true;
  });
}

void waiting_records::add(place at, std::string_view topic, const record_view& record) {
  MOLDAU_ASSERT(at > last_taken_ && at.time_ms >= 0 && at.written.time_ms >= 0 && at.written.rank >= 0 &&
                at.number >= 0);
  value_.clear();
  append_number(value_, record.offset.value());
  append_number(value_, record.timestamp_ms);
  append_waiting_field(value_, as_bytes(topic));
  append_waiting_field(value_, record.key);
  append_waiting_field(value_, record.value);
  for (const header_view& header : record.headers) {
    append_waiting_field(value_, as_bytes(header.key));
    append_waiting_field(value_, header.value);
  }
  const bytes_view key = key_of(at);
  parts_.rows.put(key, bytes_view(value_), -1);
  parts_.log.write({.key = key, .value = bytes_view(value_)});
  ++size_;
  highest_ms_ = std::max(highest_ms_, at.time_ms);

  const bool is_last = is_empty() || at > first_.rbegin()->first;
  if (is_last && (has_later_rows_ || is_first_full())) {
    has_later_rows_ = true;
    return;
  }
  // At least once, a record may be read again.
  if (first_.try_emplace(at, as_text(value_)).second) first_bytes_ += value_.size();
  if (is_last || !is_first_full() || first_.size() == 1) return;
  first_bytes_ -= first_.extract(std::prev(first_.end())).mapped().size();
  has_later_rows_ = true;
}

waiting_records::taken_record waiting_records::take_first() {
  MOLDAU_ASSERT(!is_empty());
  auto first = first_.extract(first_.begin());
  last_taken_ = first.key();
  taken_ = std::move(first.mapped());
  first_bytes_ -= taken_.size();
  if (is_empty() && has_later_rows_) load_first_rows();
  size_ = is_empty() ? 0 : size_ - 1;

  bytes_view rest = as_bytes(taken_);
  MOLDAU_ASSERT(rest.size() >= 2 * sizeof(std::int64_t));
  taken_record out{.at = last_taken_,
                   .topic = {},
                   .record = {.offset = offset(number_at<std::int64_t>(rest, 0)),
                              .timestamp_ms = number_at<std::int64_t>(rest, sizeof(std::int64_t))}};
  rest = rest.subspan(2 * sizeof(std::int64_t));
  out.topic = as_text(take_waiting_field(rest).value_or(bytes_view()));
  out.record.key = take_waiting_field(rest);
  out.record.value = take_waiting_field(rest);
  taken_headers_.clear();
  while (!rest.empty()) {
    const std::string_view name = as_text(take_waiting_field(rest).value_or(bytes_view()));
    taken_headers_.push_back({.key = name, .value = take_waiting_field(rest)});
  }
  out.record.headers = taken_headers_;
  return out;
}

void waiting_records::erase(place at) {
  const bytes_view key = key_of(at);
  parts_.rows.put(key, {}, -1);
  parts_.log.write({.key = key, .value = {}});
}

store_spec make_waiting_records(std::string name) {
  return {.name = std::move(name),
          .make = [](const store_parts& parts) { return std::make_unique<waiting_records>(parts); },
          .topic_settings = {{"cleanup.policy", "compact"}},
          .format = std::string(waiting_records_format)};
}

bool holds_waiting_records(const store_spec& store) {
  return store.format == waiting_records_format;
}

}  // namespace moldau::streams
