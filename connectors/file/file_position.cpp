#include "file_position.hpp"

#define XXH_INLINE_ALL
#include <isa-l/crc.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <memory>
#include <ranges>
#include <utility>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors::file {
namespace {

using connect::value;

/// FNV-1a. Offsets hold it, so it must never change.
std::int64_t head_hash(std::string_view head, std::int64_t bytes) {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char byte : head.substr(0, std::min(static_cast<std::size_t>(bytes), log_file::head_bytes))) {
    hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3U;
  }
  return static_cast<std::int64_t>(hash);
}

/// The part of a position that `end` repeats above its checksum, to reveal a position that a user has edited.
std::int64_t position_check(std::int64_t bytes) {
  return bytes % 1'048'573;
}

std::int64_t tail_hash(std::string_view tail, std::int64_t bytes) {
  const auto checksum = static_cast<std::uint32_t>(XXH3_64bits(tail.data(), tail.size()));
  return (position_check(bytes) << 32) | static_cast<std::int64_t>(checksum);
}

std::optional<std::int64_t> optional_integer(const value& field) {
  return field.is_null() ? std::nullopt : std::optional(field.integer());
}

/// Reads "bytes,inode,start,end,modified,created". The three in the middle may be empty.
std::optional<file_position> parse_position(std::string_view text) {
  const std::vector<std::string> fields = connect::detail::split(text);
  std::array<std::optional<std::int64_t>, 6> numbers;
  if (fields.size() != numbers.size()) return std::nullopt;
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    numbers[i] = connect::detail::parse<std::int64_t>(fields[i]);
    if (!numbers[i] && !fields[i].empty()) return std::nullopt;
  }
  const auto& [bytes, inode, start, end, modified_ms, created_ms] = numbers;
  if (!bytes || *bytes < 0 || !modified_ms || !created_ms) return std::nullopt;
  return file_position{.bytes = *bytes,
                       .inode = inode,
                       .start = start,
                       .end = end,
                       .modified_ms = *modified_ms,
                       .created_ms = *created_ms};
}

/// Reads "checksum,open row" for each file. Ignores the text if a user has changed the number of files.
void read_details(std::string_view text, std::span<file_position> files) {
  if (text.empty() || std::ranges::count(text, ' ') + 1 != std::ssize(files)) return;
  auto file = files.begin();
  for (const auto part : std::views::split(text, ' ')) {
    const std::string_view detail(part.begin(), part.end());
    const std::size_t comma = detail.find(',');
    file->checksum = connect::detail::parse<std::uint32_t>(detail.substr(0, comma));
    const auto open_row_bytes = connect::detail::parse<std::int64_t>(detail.substr(comma + 1));
    file->open_row_bytes = std::clamp<std::int64_t>(open_row_bytes.value_or(0), 0, file->bytes);
    ++file;
  }
}

}  // namespace

std::uint32_t extend_checksum(std::uint32_t checksum, std::string_view bytes) {
  if (bytes.empty()) return checksum;
  // The same CRC as zlib's, which is several times slower on the length of a line.
  return crc32_gzip_refl(checksum, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

std::size_t file_position::tail_size() const {
  return std::min(static_cast<std::size_t>(bytes), tail_bytes);
}

void file_position::move_to(std::int64_t to_bytes, std::string_view head, std::string_view before) {
  if (!start || std::cmp_less(std::min(bytes, to_bytes), log_file::head_bytes)) start = head_hash(head, to_bytes);
  if (bytes == 0 || to_bytes < bytes) {
    bytes = 0;
    checksum = 0;
  }
  if (checksum && to_bytes >= bytes && to_bytes - bytes <= std::ssize(before)) {
    checksum = extend_checksum(*checksum, before.substr(before.size() - static_cast<std::size_t>(to_bytes - bytes)));
  } else {
    checksum.reset();
  }
  open_row_bytes = 0;
  bytes = to_bytes;
  end = tail_hash(before.substr(before.size() - std::min(before.size(), tail_size())), bytes);
}

result<void> file_position::move_to(std::int64_t to_bytes, log_file& file) {
  const std::size_t size = std::min(static_cast<std::size_t>(to_bytes), tail_bytes);
  std::string head;
  std::string before;
  MOLDAU_TRY(file.read(0, log_file::head_bytes, head));
  MOLDAU_TRY(file.read(to_bytes - static_cast<std::int64_t>(size), size, before));
  start.reset();
  move_to(to_bytes, head, before);
  return {};
}

bool file_position::has_head(std::string_view head) const {
  return !start || *start == head_hash(head, bytes);
}

bool file_position::has_tail(std::string_view before) const {
  return before.size() == tail_size() && (!end || *end == tail_hash(before, bytes));
}

result<bool> file_position::is_in(log_file& file) const {
  if (bytes == 0) return true;
  std::string part;
  MOLDAU_TRY(file.read(0, log_file::head_bytes, part));
  if (!has_head(part)) return false;
  MOLDAU_TRY(file.read(bytes - static_cast<std::int64_t>(tail_size()), tail_size(), part));
  return has_tail(part);
}

offset_maker::offset_maker(other_positions others)
    : others_(std::move(others)),
      names_(std::make_shared<values::shared_json_names>(std::vector<value>{
          "position", "inode", "start", "end", "modified", "created", "others", "checksum", "others_details"})) {}

value offset_maker::make(const file_position& current) const {
  const auto field = [](std::optional<std::int64_t> number) { return number ? value(*number) : value(); };
  std::array<value, 9> fields = {current.bytes,      field(current.inode),    field(current.start),
                                 field(current.end), current.modified_ms,     current.created_ms,
                                 others_.positions,  field(current.checksum), others_.details};
  const std::size_t size = fields.size() - (others_.details.is_null() ? 1 : 0);
  if (current.open_row_bytes <= 0) {
    return values::make_map_with_names(names_, size, [&](std::size_t i) { return std::move(fields[i]); });
  }
  std::vector<value::entry> all(size);
  for (std::size_t i = 0; i < size; ++i) all[i] = {names_->all[i], fields[i]};
  all.insert(all.begin() + 8, {"open_row", current.open_row_bytes});
  return value::map(all);
}

other_positions other_positions::of(std::span<const file_position> others) {
  std::string text;
  std::string details;
  for (const file_position& file : others) {
    if (!text.empty()) text += ' ';
    text += std::to_string(file.bytes) + ',';
    for (const auto& number : {file.inode, file.start, file.end}) text += (number ? std::to_string(*number) : "") + ',';
    text += std::to_string(file.modified_ms) + ',' + std::to_string(file.created_ms);
    if (!details.empty()) details += ' ';
    details += (file.checksum ? std::to_string(*file.checksum) : "") + ',' + std::to_string(file.open_row_bytes);
  }
  return {.positions = text, .details = details.empty() ? value() : value(details)};
}

result<stored_log> read_offset(const value& offset) {
  const value& position = offset["position"];
  const bool is_whole = position.kind() == connect::value_kind::int64 || position.kind() == connect::value_kind::int32;
  if (!is_whole || position.integer() < 0) {
    return connect::fatal("The offset needs a \"position\", a whole number from 0 on");
  }
  file_position current{.bytes = position.integer(),
                        .inode = optional_integer(offset["inode"]),
                        .start = optional_integer(offset["start"]),
                        .end = optional_integer(offset["end"]),
                        .modified_ms = offset["modified"].integer(),
                        .created_ms = offset["created"].integer()};
  if (current.end && *current.end >> 32 != position_check(current.bytes)) {
    current.start.reset();
    current.end.reset();
  }
  if (current.end) {
    if (!offset["checksum"].is_null()) current.checksum = static_cast<std::uint32_t>(offset["checksum"].integer());
    current.open_row_bytes = std::clamp<std::int64_t>(offset["open_row"].integer(), 0, current.bytes);
  }
  stored_log out{.files = {current}, .lists_all_files = offset.find("others") != nullptr};
  for (const auto part : std::views::split(offset["others"].text(), ' ')) {
    const auto other = parse_position(std::string_view(part.begin(), part.end()));
    if (!other) return connect::fatal("The offset's \"others\" is malformed; leave it out or unchanged");
    out.files.push_back(*other);
  }
  read_details(offset["others_details"].text(), std::span(out.files).subspan(1));
  return out;
}

}  // namespace moldau::connectors::file
