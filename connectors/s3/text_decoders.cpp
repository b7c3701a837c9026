#include "text_decoders.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/text/csv_reader.hpp"
#include "common/text/line_splitter.hpp"
#include "core/values/base64.hpp"
#include "core/values/json_nesting.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/connector.hpp"
#include "text_formats.hpp"

namespace moldau::connectors::s3 {
namespace {

using next_record = result<std::optional<decoded_record>>;

/// Enough to find a CSV file's layout.
constexpr std::size_t head_bytes = 1U << 20U;
constexpr const char* invalid_bytes_problem = "it has bytes that aren't valid in the encoding; set encoding";
constexpr const char* too_long_problem = "it is longer than record.max.bytes";

line_splitter::remainder remainder_of(const object_bytes& bytes) {
  return bytes.is_complete() ? line_splitter::remainder::finish : line_splitter::remainder::wait;
}

decoded_record decode_json(std::string_view text) {
  auto parsed = values::parse_record_json(text);
  if (!parsed) return {.problem = "it isn't JSON: " + parsed.error().message};
  return {.content = *std::move(parsed)};
}

class line_decoder final : public object_decoder {
 public:
  line_decoder(object_bytes bytes, line_splitter lines, bool is_json)
      : bytes_(std::move(bytes)), lines_(std::move(lines)), is_json_(is_json) {}

  next_record next() override {
    bool is_too_long = false;
    while (true) {
      const auto line = lines_.next(bytes_.window(), bytes_.consumed(), remainder_of(bytes_));
      if (!line && bytes_.is_complete()) break;
      if (!line) {
        MOLDAU_TRY(bytes_.read_more());
        continue;
      }
      bytes_.consume(line->size_bytes);
      is_too_long = is_too_long || line->is_part;
      if (line->is_part) continue;
      if (is_too_long) break;
      if (line->has_invalid_bytes) return decoded_record{.problem = invalid_bytes_problem};
      if (!is_json_) return decoded_record{connect::schema::string(), line->text};
      if (!connect::detail::trim(line->text).empty()) return decode_json(line->text);
    }
    if (is_too_long) return decoded_record{.problem = too_long_problem};
    return std::nullopt;
  }
  [[nodiscard]] std::int64_t position() const override { return bytes_.position(); }

 private:
  object_bytes bytes_;
  line_splitter lines_;
  bool is_json_;
};

/// Finds the ends of JSON values that span lines, or of an array's items, in UTF-8.
class document_decoder final : public object_decoder {
 public:
  document_decoder(object_bytes bytes, std::size_t record_bytes_max, bool is_array, bool is_resumed)
      : bytes_(std::move(bytes)),
        record_bytes_max_(record_bytes_max),
        splits_arrays_(is_array),
        place_(is_array && is_resumed ? place::after_item : place::outside) {}

  next_record next() override {
    while (true) {
      MOLDAU_TRY_ASSIGN(const std::optional<char> first, skip_space());
      if (!first && place_ == place::outside) return std::nullopt;
      if (!first) return connect::bad_data("its JSON array isn't closed");
      if (place_ == place::outside && splits_arrays_) {
        if (first != '[') return connect::bad_data("its JSON array is followed by something else");
        place_ = place::before_first_item;
      } else if (first == ']' && (place_ == place::before_first_item || place_ == place::after_item)) {
        place_ = place::outside;
      } else if (place_ == place::after_item) {
        if (first != ',') return connect::bad_data("its JSON array lacks a comma");
        place_ = place::before_item;
      } else {
        break;
      }
      bytes_.consume(1);
    }
    MOLDAU_TRY_ASSIGN(const std::size_t size, find_end());
    if (size == 0) return connect::bad_data("its JSON has a misplaced '" + std::string(1, bytes_.unread()[0]) + "'");
    decoded_record out = decode_json(bytes_.unread().substr(0, size));
    bytes_.consume(size);
    if (splits_arrays_) place_ = place::after_item;
    return out;
  }
  [[nodiscard]] std::int64_t position() const override { return bytes_.position(); }

 private:
  enum class place : std::uint8_t { outside, before_first_item, before_item, after_item };

  result<std::optional<char>> skip_space() {
    while (true) {
      bytes_.consume(std::min(bytes_.unread().find_first_not_of(" \t\r\n"), bytes_.unread().size()));
      if (!bytes_.unread().empty()) return bytes_.unread().front();
      if (bytes_.is_complete()) return std::nullopt;
      MOLDAU_TRY(bytes_.read_more());
    }
  }

  result<std::size_t> find_end() {
    values::json_nesting nesting;
    for (std::size_t at = 0;; ++at) {
      if (at > record_bytes_max_) return connect::bad_data("a JSON document is longer than record.max.bytes");
      while (at >= bytes_.unread().size() && !bytes_.is_complete()) MOLDAU_TRY(bytes_.read_more());
      if (at >= bytes_.unread().size()) return bytes_.unread().size();
      const char one = bytes_.unread()[at];
      if (nesting.is_at_top_level() && std::string_view("]}, \t\r\n").contains(one)) return at;
      if (nesting.add(one) && (one == '}' || one == ']') && nesting.depth() == 0) return at + 1;
    }
  }

  object_bytes bytes_;
  std::size_t record_bytes_max_;
  bool splits_arrays_;
  place place_;
};

class csv_decoder final : public object_decoder {
 public:
  csv_decoder(object_bytes bytes, line_splitter lines, std::optional<csv_reader> rows)
      : bytes_(std::move(bytes)), lines_(std::move(lines)), rows_(std::move(rows)) {}

  next_record next() override {
    while (rows_) {
      auto row = rows_->next(lines_, bytes_.window(), bytes_.consumed(), remainder_of(bytes_));
      if (!row && bytes_.is_complete()) break;
      if (!row) {
        MOLDAU_TRY(bytes_.read_more());
        continue;
      }
      bytes_.consume(row->size_bytes);
      if (!row->problem.empty()) return decoded_record{.problem = std::move(row->problem)};
      if (row->has_invalid_bytes) return decoded_record{.problem = invalid_bytes_problem};
      if (!row->value.is_null()) return decoded_record{row->value.type(), row->value};
    }
    return std::nullopt;
  }
  [[nodiscard]] std::int64_t position() const override { return bytes_.position(); }

 private:
  object_bytes bytes_;
  line_splitter lines_;
  /// Unset if the file has no row.
  std::optional<csv_reader> rows_;
};

class bytes_decoder final : public object_decoder {
 public:
  bytes_decoder(object_bytes bytes, decoder_options options) : bytes_(std::move(bytes)), options_(std::move(options)) {}

  next_record next() override {
    const bool is_chunked = options_.format == input_format::chunks;
    const auto find_separator = [&] {
      return is_chunked || options_.separator.empty() ? std::string_view::npos
                                                      : bytes_.unread().find(options_.separator);
    };
    std::size_t end = find_separator();
    for (; end == std::string_view::npos && !bytes_.is_complete() &&
           bytes_.unread().size() <= options_.record_bytes_max + options_.separator.size();
         end = find_separator()) {
      MOLDAU_TRY(bytes_.read_more());
    }
    if (bytes_.unread().empty()) return std::nullopt;
    const std::string_view piece = bytes_.unread().substr(0, is_chunked ? options_.record_bytes_max : end);
    if (piece.size() > options_.record_bytes_max) return connect::bad_data("a value is longer than record.max.bytes");
    bytes_.consume(piece.size() + (end == std::string_view::npos ? 0 : options_.separator.size()));
    if (!options_.uses_base64) return decoded_record{connect::schema::bytes(), connect::value::bytes(as_bytes(piece))};
    if (piece == base64_tombstone) return decoded_record{};
    const auto decoded = values::from_base64(piece);
    if (!decoded) return decoded_record{.problem = "it isn't base64"};
    return decoded_record{connect::schema::bytes(), connect::value::bytes(as_bytes(*decoded))};
  }
  [[nodiscard]] std::int64_t position() const override { return bytes_.position(); }

 private:
  object_bytes bytes_;
  decoder_options options_;
};

std::string_view without_utf8_mark(std::string_view head) {
  return head.substr(head.starts_with("\xef\xbb\xbf") ? 3 : 0);
}

/// True for `{"a":1}{"a":2}`, which Amazon Data Firehose writes.
bool has_concatenated_objects(std::string_view line) {
  if (!line.starts_with('{')) return false;
  const std::size_t end = values::enclosed_json_length(line);
  return line[end - 1] == '}' && connect::detail::trim(line.substr(end)).starts_with('{');
}

/// True for an array, for objects that share the first line, and if that line plainly goes on in the second.
bool is_json_document(std::string_view head) {
  if (head.substr(0, 4).contains('\0')) return false;
  const std::string_view text = connect::detail::trim(without_utf8_mark(head));
  const std::string_view line = connect::detail::trim(text.substr(0, text.find('\n')));
  return !line.empty() &&
         (line.starts_with('[') || std::string_view("{[,:").contains(line.back()) || has_concatenated_objects(line));
}

}  // namespace

result<std::unique_ptr<object_decoder>> open_text_decoder(const decoder_options& options, object_bytes bytes,
                                                          std::int64_t position) {
  MOLDAU_TRY(bytes.read_head(head_bytes));
  if (options.format == input_format::bytes || options.format == input_format::chunks) {
    MOLDAU_TRY(bytes.skip_to(position));
    return std::make_unique<bytes_decoder>(std::move(bytes), options);
  }
  // The same part of the object decides each time, however much was read.
  const std::string_view head = bytes.window().substr(0, head_bytes);
  if (options.format == input_format::json && is_json_document(head)) {
    if (!connect::detail::equals_without_case(options.encoding, "UTF-8")) {
      return connect::bad_data("JSON arrays, concatenated objects and documents of several lines must be UTF-8");
    }
    const bool is_array = connect::detail::trim(without_utf8_mark(head)).starts_with('[');
    MOLDAU_TRY(bytes.skip_to(std::max<std::int64_t>(position, head.size() - without_utf8_mark(head).size())));
    return std::make_unique<document_decoder>(std::move(bytes), options.record_bytes_max, is_array, position > 0);
  }
  MOLDAU_TRY_ASSIGN(line_splitter lines, line_splitter::open(options.encoding, options.record_bytes_max));
  lines.begin_file(head);
  if (options.format != input_format::csv) {
    MOLDAU_TRY(bytes.skip_to(position));
    return std::make_unique<line_decoder>(std::move(bytes), std::move(lines), options.format != input_format::lines);
  }
  auto layout = find_csv_layout(options.csv, lines, bytes.window(), remainder_of(bytes));
  while (layout && !*layout && !bytes.is_complete()) {
    if (bytes.window().size() > head_bytes + options.record_bytes_max) {
      return connect::bad_data("its first CSV row is longer than record.max.bytes");
    }
    MOLDAU_TRY(bytes.read_more());
    layout = find_csv_layout(options.csv, lines, bytes.window(), remainder_of(bytes));
  }
  if (!layout) return connect::bad_data(layout.error().message);
  std::optional<csv_reader> rows;
  if (*layout) {
    MOLDAU_TRY(bytes.skip_to(std::max(position, static_cast<std::int64_t>((*layout)->data_offset))));
    rows.emplace(options.csv, **std::move(layout));
  }
  return std::make_unique<csv_decoder>(std::move(bytes), std::move(lines), std::move(rows));
}

}  // namespace moldau::connectors::s3
