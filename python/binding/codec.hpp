#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/streams/values.hpp"
#include "python/binding/json_objects.hpp"
#include "python/binding/object.hpp"
#include "streams/rows/row_decoder.hpp"
#include "streams/topology/id_prefix_serde.hpp"
#include "streams/topology/interpreter_hooks.hpp"
#include "streams/topology/text_key_serde.hpp"

namespace moldau::python {

class codec;

struct window_bounds {
  std::int64_t start_ms = 0;
  std::int64_t end_ms = 0;
};

/// The one type of all keys and values in a Python topology: valid bytes of a known format, a Python object, or null.
/// Bytes become an object only for a Python function, which gets a new one each time.
struct datum {
  datum() = default;
  datum(const codec& of, std::string_view content) : format(&of), bytes(content) {}
  /// None becomes null.
  explicit datum(object from) : value(from.is_none() ? object() : std::move(from)) {}
  datum(const datum& other) { *this = other; }
  datum(datum&&) = default;
  datum& operator=(const datum& other);
  datum& operator=(datum&&) = default;
  ~datum() = default;

  [[nodiscard]] bool is_null() const { return format == nullptr && !value; }
  /// The bytes, if they are JSON that functions see as it is.
  [[nodiscard]] std::optional<std::string_view> plain_json() const;
  /// For a regrouped table, whose keys are objects with their encoding in `bytes`.
  friend bool operator==(const datum& one, const datum& other) { return one.bytes == other.bytes; }

  /// It outlives the datum.
  const codec* format = nullptr;
  std::string bytes;
  /// With a format: the object that was decoded to check the bytes, until a function takes it.
  mutable object value;
  /// Of a windowed key; the other members are its inner key.
  std::optional<window_bounds> window;
};

}  // namespace moldau::python

template <>
inline const void* moldau::streams::pointer_to(const python::datum& value) {
  return value.is_null() ? nullptr : &value;
}

namespace moldau::python {

[[nodiscard]] inline const datum& datum_at(const void* at) {
  return *static_cast<const datum*>(at);
}
/// Fills a room of the engine, and returns its value.
const void* set_room(streams::any_value& room, datum value);
[[nodiscard]] std::unique_ptr<streams::any_value> make_room();

/// Null becomes None. With `copies`, an object that can be changed is copied. Needs the GIL.
[[nodiscard]] object to_python(const void* value, bool copies = false);

enum class codec_kind : std::uint8_t { bytes, text, int64, float64, json, json_floats, time_window, session_window };

/// As in `streams::text_key_serde`.
struct key_type {
  std::atomic<bool> may_be_integer = true;
  std::atomic<bool> is_integer = false;
};

struct codec_options {
  codec_kind kind = codec_kind::bytes;
  /// Both or neither: Python functions between the user's objects and those of `kind`.
  object after_read = {};
  object before_write = {};
  /// Of JSON: as for `write_json`.
  object convert = {};
  /// Of plain JSON: as `json_types::has_marks`.
  bool has_type_marks = false;
  /// Of text: turns an object of another type into a str.
  object to_text = {};
  /// Of the text keys that a step chooses.
  std::shared_ptr<key_type> chosen_keys = {};
  /// Of JSON whose `after_read` may add members that differ each time. It takes the plain value and the result of
  /// `after_read`, and returns the plain value with those members.
  object complete = {};
  /// Of a source of rows: its records are decoded in this way, and then read by `plain_rows`.
  streams::row_decoding rows = {};
  std::shared_ptr<const codec> plain_rows = {};
  /// If it is set, only records with Connect's schema are decoded, and only while this is true.
  std::shared_ptr<const std::atomic<bool>> detects_rows = {};
  /// Of windows.
  std::shared_ptr<const codec> inner = {};
  std::int64_t window_size_ms = 0;
  /// While this is true, bytes are copied only if decoding and encoding them is known to give an equal value, or for a
  /// key the same bytes.
  std::shared_ptr<const std::atomic<bool>> reencodes = {};
  /// Of values, with `reencodes`: called for a sample of the JSON that is written anew, with its bytes before and
  /// after.
  object on_rewrite = {};
  /// Of keys, with `reencodes`: returns the one object of `kind` that stands for all keys that equal its argument. It
  /// replaces `before_write`.
  object canonical_key = {};
  /// Of a count's JSON: while this is false, the count is written as `codec_kind::int64`.
  std::shared_ptr<const std::atomic<bool>> writes_json = {};
  /// As `interpreter_hooks::key_schema_of`.
  std::uint32_t key_schema = 0;
  /// As `interpreter_hooks::identity_of_key`: a function from bytes to text.
  object key_identity = {};
  /// As `interpreter_hooks::members_of`.
  streams::value_members members = {};
  bool needs_id_prefix = false;
};

/// The serde of a `datum`. It takes the GIL only where it needs Python.
class codec final : public streams::id_prefix_serde, public streams::text_key_serde {
 public:
  explicit codec(codec_options options) : options_(std::move(options)) {}
  /// For datums that native steps make. These can't write objects.
  [[nodiscard]] static const codec& plain(codec_kind kind);

  [[nodiscard]] std::unique_ptr<streams::any_value> make_value() const override;
  result<void> write(const void* value, std::vector<std::byte>& out) const override;
  [[nodiscard]] const std::type_info* value_type() const override;
  [[nodiscard]] bool writes_like(const any_serde& other) const override;
  [[nodiscard]] bool needs_id_prefix() const override { return options_.needs_id_prefix; }
  [[nodiscard]] bool reads_id_headers() const override { return options_.rows.registry != nullptr; }
  [[nodiscard]] bool may_have_integers() const override {
    return chosen_keys() != nullptr && chosen_keys()->may_be_integer;
  }
  [[nodiscard]] bool is_integer(const void* key) const override;
  [[nodiscard]] bool has_integers() const override { return chosen_keys()->is_integer.load(std::memory_order_relaxed); }
  void set_integers(bool are_integers) const override { chosen_keys()->is_integer = are_integers; }
  [[nodiscard]] bool has_digits(bytes_view key) const override;

  [[nodiscard]] codec_kind kind() const { return options_.kind; }
  [[nodiscard]] bool is_json() const { return kind() == codec_kind::json || kind() == codec_kind::json_floats; }
  [[nodiscard]] bool has_functions() const { return static_cast<bool>(options_.after_read); }
  /// Whether these bytes of the codec may have marks that other codecs ignore.
  [[nodiscard]] bool may_have_marks(std::string_view bytes) const {
    return options_.has_type_marks && may_have_type_marks(bytes);
  }
  [[nodiscard]] const codec_options& options() const { return options_; }
  /// Null unless the keys are windowed.
  [[nodiscard]] const std::shared_ptr<const codec>& inner() const { return options_.inner; }

  /// Whether `read_record` needs its decoder for these bytes.
  [[nodiscard]] bool decodes_row(std::optional<bytes_view> from) const;

  /// These throw `streams::record_refused`.
  void read(std::string_view bytes, datum& into) const;
  /// Reads a source's key or value. The caller keeps `decoder` for the next record, since it caches schemas.
  void read_record(std::optional<bytes_view> from, std::unique_ptr<streams::row_decoder>& decoder, datum& into) const;
  [[nodiscard]] std::string encode(const datum& value) const;
  /// Of bytes that `read` has accepted. Needs the GIL.
  [[nodiscard]] object decode(std::string_view bytes) const;

 private:
  [[nodiscard]] json_types types() const {
    return {.uses_floats = kind() == codec_kind::json_floats, .has_marks = options_.has_type_marks};
  }
  [[nodiscard]] key_type* chosen_keys() const {
    return options_.inner ? options_.inner->chosen_keys() : options_.chosen_keys.get();
  }
  void read_windowed(std::string_view bytes, datum& into) const;
  [[nodiscard]] std::string encode_windowed(const datum& key) const;
  [[nodiscard]] bool can_copy_bytes_of(const codec& other) const;
  [[nodiscard]] bool reencodes() const {
    return options_.reencodes && options_.reencodes->load(std::memory_order_relaxed);
  }
  [[nodiscard]] bool can_copy(const datum& value) const;
  [[nodiscard]] std::optional<std::string> convert_without_python(const datum& value) const;
  [[nodiscard]] std::string encode_object(const object& value) const;

  void report_rewrite(const datum& value, std::string_view written) const;

  codec_options options_;
  /// The GIL guards it.
  mutable std::uint64_t rewrites_ = 0;
};

using codec_ptr = std::shared_ptr<const codec>;

/// Adds a window to a key.
[[nodiscard]] datum in_window(datum key, window_bounds window);

/// The reverse. Throws `streams::record_refused` for a key without a window.
[[nodiscard]] std::pair<datum, window_bounds> split_window(const datum& key);

[[nodiscard]] datum int64_datum(std::int64_t number);
/// Of an integer in any format. Throws for anything else.
[[nodiscard]] std::int64_t int64_of(const datum& number);

}  // namespace moldau::python
