#include "python/binding/codec.hpp"

#include <fmt/format.h>

#include <bit>
#include <charconv>

#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"
#include "moldau/streams/windowed_keys.hpp"
#include "python/binding/bind.hpp"
#include "python/binding/json_objects.hpp"
#include "python/binding/json_text.hpp"
#include "streams/state/big_endian.hpp"

namespace moldau::python {
namespace {

[[noreturn]] void refuse_value(std::string why) {
  throw streams::record_refused(errc::malformed, std::move(why));
}

std::string int64_bytes(std::int64_t number) {
  std::string out(sizeof(number), '\0');
  for (std::size_t i = 0; i < out.size(); ++i) out[out.size() - 1 - i] = static_cast<char>(number >> (8 * i));
  return out;
}

std::int64_t int64_at(std::string_view bytes) {
  return streams::number_at<std::int64_t>(as_bytes(bytes), 0);
}

std::optional<std::int64_t> json_int64(std::string_view json) {
  std::int64_t number = 0;
  const auto read = std::from_chars(json.data(), json.data() + json.size(), number);
  return read.ec == std::errc() && read.ptr == json.data() + json.size() ? std::optional(number) : std::nullopt;
}

/// Of valid JSON: whether it is a string or an integer in the form that `write_json` gives it.
bool is_canonical_scalar(std::string_view json) {
  return plain_string(json).has_value() || (json_int64(json).has_value() && json != "-0");
}

/// Whether Python writes some integer in this way.
bool is_integer_text(std::string_view text) {
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  return text == "0" ||
         (!digits.empty() && digits.front() != '0' && digits.find_first_not_of("0123456789") == std::string_view::npos);
}

/// The payload of a record that Connect's JSON converter has written with its schema; nothing for other data.
std::optional<std::string_view> find_connect_payload(std::string_view data) {
  const bool has_null_schema = data.starts_with(R"({"schema":null,"payload":)");
  if ((!has_null_schema && !data.starts_with(R"({"schema":{"type":)")) || !is_json(data)) return std::nullopt;
  if (!has_null_schema && !find_member(find_member(data, "schema").value_or("{}"), "optional")) return std::nullopt;
  return find_member(data, "payload");
}

bool is_immutable(const object& value) {
  PyObject* const raw = value.get();
  auto* const type = reinterpret_cast<PyObject*>(Py_TYPE(raw));
  return PyUnicode_Check(raw) || PyLong_Check(raw) || PyFloat_Check(raw) || PyBytes_Check(raw) || value.is_none() ||
         type == python_support().decimal.get() || type == python_support().json_number.get();
}

/// Copies the usual JSON values many times faster than `copy.deepcopy`.
object copy_object(const object& value, int depth = 0) {
  constexpr int quick_depth_max = 8;
  if (is_immutable(value)) return value;
  if (depth < quick_depth_max && (PyList_CheckExact(value.get()) || PyTuple_CheckExact(value.get()))) {
    object out = make_list();
    for (const object& item : value.items()) append(out, copy_object(item, depth + 1));
    if (PyTuple_CheckExact(value.get())) return object::steal(PyList_AsTuple(out.get()));
    return out;
  }
  if (depth >= quick_depth_max || !PyDict_CheckExact(value.get())) return python_support().deep_copy(value);
  object out = object::steal(PyDict_Copy(value.get()));
  PyObject* name = nullptr;
  PyObject* raw_item = nullptr;
  for (Py_ssize_t position = 0; PyDict_Next(out.get(), &position, &name, &raw_item) != 0;) {
    const object item = object::borrow(raw_item);
    if (!is_immutable(item)) checked(PyDict_SetItem(out.get(), name, copy_object(item, depth + 1).get()));
  }
  return out;
}

class codec_room final : public streams::value_of<datum> {
 public:
  explicit codec_room(const codec& with) : with_(with) { held_.emplace(); }

  result<void> read(std::optional<bytes_view> from) override {
    has_value_ = false;
    try {
      with_.read_record(from, decoder_, *held_);
    } catch (const streams::record_refused& refused) {
      return fail(refused.code(), refused.what());
    }
    has_value_ = !held_->is_null();
    return {};
  }

 private:
  const codec& with_;
  std::unique_ptr<streams::row_decoder> decoder_;
};

codec_ptr make_codec(std::int64_t kind, const std::optional<object>& after_read,
                     const std::optional<object>& before_write, const object& convert) {
  return std::make_shared<codec>(codec_options{.kind = static_cast<codec_kind>(kind),
                                               .after_read = after_read.value_or(object()),
                                               .before_write = before_write.value_or(object()),
                                               .convert = convert});
}

codec_ptr make_window_codec(const codec_ptr& inner, std::optional<std::int64_t> size_ms) {
  return std::make_shared<codec>(codec_options{.kind = size_ms ? codec_kind::time_window : codec_kind::session_window,
                                               .inner = inner,
                                               .window_size_ms = size_ms.value_or(0)});
}

codec_ptr make_reencoding_codec(const codec_ptr& like, const object& on_rewrite) {
  codec_options options = like->options();
  options.on_rewrite = on_rewrite;
  options.reencodes = std::make_shared<std::atomic<bool>>(true);
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_completing_codec(const codec_ptr& like, const object& complete) {
  codec_options options = like->options();
  options.complete = complete;
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_state_codec(const codec_ptr& like, const object& convert) {
  codec_options options = like->options();
  options.convert = convert;
  options.has_type_marks = true;
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_text_codec(const object& to_text) {
  return std::make_shared<codec>(codec_options{.kind = codec_kind::text, .to_text = to_text});
}

codec_ptr make_chosen_key_codec(const object& to_text) {
  return std::make_shared<codec>(
      codec_options{.kind = codec_kind::text, .to_text = to_text, .chosen_keys = std::make_shared<key_type>()});
}

void keep_keys_as_text(const codec_ptr& of) {
  of->options().chosen_keys->may_be_integer = false;
  of->set_integers(false);
}

codec_ptr make_row_codec(const codec_ptr& plain, std::int64_t part, bool is_of_table,
                         const std::optional<object>& read_avro) {
  codec_options options = plain->options();
  options.plain_rows = plain;
  options.rows = {.part = static_cast<streams::row_part>(part), .is_of_table = is_of_table};
  if (read_avro) {
    options.rows.registry = [read = std::make_shared<object>(*read_avro)](bytes_view data) -> result<std::string> {
      const with_gil held;
      return std::string((*read)(make_bytes(as_text(data))).text());
    };
  }
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_id_prefix_codec(const codec_ptr& like) {
  codec_options options = like->options();
  options.needs_id_prefix = true;
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_identifying_codec(const codec_ptr& like, const object& key_identity) {
  codec_options options = like->options();
  options.key_identity = key_identity;
  return std::make_shared<codec>(std::move(options));
}

codec_ptr make_codec_with_members(const codec_ptr& like, const std::vector<std::string>& written,
                                  const std::vector<std::string>& kept) {
  codec_options options = like->options();
  options.members = {.written = written, .kept = kept};
  return std::make_shared<codec>(std::move(options));
}

object encode_for_python(const codec_ptr& with, const object& value) {
  return value.is_none() ? none() : make_bytes(with->encode(datum(value)));
}

object decode_for_python(const codec_ptr& with, const object& bytes) {
  if (bytes.is_none()) return none();
  datum value;
  with->read(bytes.text(), value);
  return to_python(&value);
}

}  // namespace

datum& datum::operator=(const datum& other) {
  format = other.format;
  bytes = other.bytes;
  window = other.window;
  value = other.format == nullptr ? other.value : object();
  return *this;
}

std::optional<std::string_view> datum::plain_json() const {
  if (format == nullptr || !format->is_json() || format->has_functions() || window) return std::nullopt;
  if (format->may_have_marks(bytes)) return std::nullopt;
  return bytes;
}

const void* set_room(streams::any_value& room, datum value) {
  static_cast<streams::value_of<datum>&>(room).set(std::move(value));
  return room.get();
}

std::unique_ptr<streams::any_value> make_room() {
  return std::make_unique<streams::value_of<datum>>();
}

object to_python(const void* value, bool copies) {
  if (value == nullptr) return none();
  const datum& from = datum_at(value);
  object out;
  if (from.format == nullptr) {
    out = copies ? copy_object(from.value) : from.value;
  } else {
    out = from.value ? std::move(from.value) : from.format->decode(from.bytes);
  }
  if (!from.window) return out;
  return python_support().windowed(out, make_int(from.window->start_ms), make_int(from.window->end_ms));
}

datum in_window(datum key, window_bounds window) {
  if (key.window) {
    const with_gil held;
    key = datum(to_python(&key));
  }
  key.window = window;
  return key;
}

std::pair<datum, window_bounds> split_window(const datum& key) {
  datum inner_key = key;
  if (const auto window = std::exchange(inner_key.window, std::nullopt)) return {std::move(inner_key), *window};
  const with_gil held;
  const object given = to_python(&key);
  if (!given.is_instance(python_support().windowed))
    refuse_value("a windowed key can't be of type " + given.type_name());
  inner_key = datum(given.attribute("key"));
  if (inner_key.is_null()) refuse_value("the key of a window can't be None");
  const window_bounds window{.start_ms = given.attribute("start_ms").integer(),
                             .end_ms = given.attribute("end_ms").integer()};
  return {std::move(inner_key), window};
}

datum int64_datum(std::int64_t number) {
  return {codec::plain(codec_kind::int64), int64_bytes(number)};
}

std::int64_t int64_of(const datum& number) {
  return int64_at(codec::plain(codec_kind::int64).encode(number));
}

const codec& codec::plain(codec_kind kind) {
  static const auto* const all = [] {
    auto* const made = new std::vector<codec>();
    for (int each = 0; each <= static_cast<int>(codec_kind::json_floats); ++each) {
      made->emplace_back(codec_options{.kind = static_cast<codec_kind>(each)});
    }
    return made;
  }();
  return (*all)[static_cast<std::size_t>(kind)];
}

std::unique_ptr<streams::any_value> codec::make_value() const {
  return std::make_unique<codec_room>(*this);
}

result<void> codec::write(const void* value, std::vector<std::byte>& out) const {
  const auto add = [&](std::string_view text) { out.insert(out.end(), as_bytes(text).begin(), as_bytes(text).end()); };
  if (options_.writes_json && !options_.writes_json->load(std::memory_order_relaxed))
    return plain(codec_kind::int64).write(value, out);
  const datum& from = datum_at(value);
  try {
    if (can_copy(from)) {
      add(from.bytes);
    } else {
      add(encode(from));
    }
  } catch (const streams::record_refused& refused) {
    return fail(refused.code(), refused.what());
  }
  return {};
}

const std::type_info* codec::value_type() const {
  return options_.inner ? &typeid(window_bounds) : &typeid(datum);
}

bool codec::writes_like(const any_serde& other) const {
  if (dynamic_cast<const codec*>(&other) == nullptr) return false;
  const auto& theirs = static_cast<const codec&>(other);
  if (options_.inner) return kind() == theirs.kind() && options_.inner->writes_like(*theirs.options_.inner);
  return can_copy_bytes_of(theirs) && theirs.can_copy_bytes_of(*this);
}

bool codec::can_copy_bytes_of(const codec& other) const {
  if (this == &other || (options_.detects_rows && options_.plain_rows.get() == &other)) return true;
  if (has_functions()) return false;
  return is_json() ? other.is_json() : kind() == other.kind() && !other.has_functions();
}

bool codec::can_copy(const datum& value) const {
  if (value.format == nullptr || value.window || !can_copy_bytes_of(*value.format)) return false;
  if (value.format != this && value.format->may_have_marks(value.bytes)) return false;
  if (!reencodes()) return true;
  return !value.format->has_functions() && (!options_.canonical_key || is_canonical_scalar(value.bytes));
}

bool codec::is_integer(const void* key) const {
  const datum& of = datum_at(key);
  if (of.format != nullptr && !of.format->has_functions())
    return of.format->kind() == codec_kind::int64 || (of.format->is_json() && is_integer_text(of.bytes));
  const with_gil held;
  return PyIndex_Check((of.format == nullptr ? of.value : of.format->decode(of.bytes)).get()) != 0;
}

bool codec::has_digits(bytes_view key) const {
  return !options_.inner && is_integer_text(as_text(key));
}

bool codec::decodes_row(std::optional<bytes_view> from) const {
  if (!options_.detects_rows) return options_.plain_rows != nullptr;
  return from && options_.detects_rows->load(std::memory_order_relaxed) && find_connect_payload(as_text(*from));
}

void codec::read(std::string_view bytes, datum& into) const {
  if (options_.inner) return read_windowed(bytes, into);
  if (kind() == codec_kind::text && !connect::is_utf8(bytes)) refuse_value("it isn't valid UTF-8");
  if ((kind() == codec_kind::int64 || kind() == codec_kind::float64) && bytes.size() != sizeof(std::int64_t)) {
    refuse_value(fmt::format("a number has 8 bytes, and this has {}", bytes.size()));
  }
  if (is_json() && !python::is_json(bytes)) {
    if (bytes.starts_with('\0')) {
      refuse_value(
          "it isn't JSON: it begins with a zero byte, so it may need the serde Avro, or INT64 for a binary number");
    }
    const auto parsed = values::parse_json(bytes);
    refuse_value("it isn't JSON: " +
                 (parsed ? fmt::format("it has a byte-order mark, or more than {} levels of nesting", json_nesting_max)
                         : parsed.error().message));
  }
  const bool is_integer_key = options_.chosen_keys && has_integers() && is_integer_text(bytes);
  into.format = is_integer_key ? &plain(codec_kind::json) : this;
  into.bytes = bytes;
  into.window.reset();
  into.value = {};
  if (!has_functions()) return;
  const with_gil held;
  into.value = decode(bytes);
  if (!options_.complete) return;
  try {
    into.bytes = encode_object(options_.complete(read_json(bytes, {}), into.value));
  } catch (const streams::record_refused&) {
    // A value that can't be written may still be read.
  }
}

void codec::read_record(std::optional<bytes_view> from, std::unique_ptr<streams::row_decoder>& decoder,
                        datum& into) const {
  if (decodes_row(from)) {
    const bool is_detected_value = options_.detects_rows && options_.rows.part == streams::row_part::value;
    const std::string_view payload = is_detected_value ? find_connect_payload(as_text(*from)).value() : "{}";
    if (payload.starts_with('{') || payload == "null") {
      if (!decoder) decoder = std::make_unique<streams::row_decoder>(options_.rows);
      from = value_or_throw(decoder->decode(from));
    } else {
      // It has no columns, as a line of a file.
      from = as_bytes(payload);
    }
  }
  if (from) {
    (options_.plain_rows ? *options_.plain_rows : *this).read(as_text(*from), into);
  } else if (!into.is_null()) {
    into = datum();
  }
}

void codec::read_windowed(std::string_view bytes, datum& into) const {
  const auto take = [&](const auto& key) {
    options_.inner->read(key.key, into);
    into = in_window(std::move(into), {.start_ms = key.start_ms, .end_ms = key.end_ms});
  };
  if (kind() == codec_kind::session_window) {
    take(value_or_throw(serde<streams::session<std::string>>().read(as_bytes(bytes))));
  } else {
    take(value_or_throw(
        serde<streams::windowed<std::string>>{.size_ms = options_.window_size_ms}.read(as_bytes(bytes))));
  }
}

object codec::decode(std::string_view bytes) const {
  object out;
  if (is_json()) {
    out = read_json(bytes, types());
  } else if (kind() == codec_kind::int64) {
    out = make_int(int64_at(bytes));
  } else if (kind() == codec_kind::float64) {
    out = object::steal(PyFloat_FromDouble(std::bit_cast<double>(int64_at(bytes))));
  } else {
    out = kind() == codec_kind::text ? make_str(bytes) : make_bytes(bytes);
  }
  return has_functions() ? options_.after_read(out) : out;
}

std::string codec::encode(const datum& value) const {
  if (options_.inner) return encode_windowed(value);
  if (std::optional<std::string> bytes = convert_without_python(value)) return *std::move(bytes);
  const with_gil held;
  const object given = to_python(&value);
  const bool is_plain_scalar = !has_functions() && (PyUnicode_Check(given.get()) || PyLong_Check(given.get()));
  if (options_.canonical_key && reencodes() && !is_plain_scalar) return encode_object(options_.canonical_key(given));
  std::string out = encode_object(has_functions() ? options_.before_write(given) : given);
  if (options_.on_rewrite && is_json() && value.format != nullptr && value.format->is_json())
    report_rewrite(value, out);
  return out;
}

void codec::report_rewrite(const datum& value, std::string_view written) const {
  constexpr std::uint64_t sample_interval = 256;
  if (written == value.bytes) return;
  const std::uint64_t count = rewrites_++;
  if (count < sample_interval || count % sample_interval == 0)
    options_.on_rewrite(make_bytes(value.bytes), make_bytes(written));
}

std::string codec::encode_windowed(const datum& key) const {
  const auto [inner_key, window] = split_window(key);
  std::string inner_bytes = options_.inner->encode(inner_key);
  std::vector<std::byte> out;
  value_or_throw(
      kind() == codec_kind::session_window
          ? serde<streams::session<std::string>>().write({std::move(inner_bytes), window.start_ms, window.end_ms}, out)
          : serde<streams::windowed<std::string>>().write({std::move(inner_bytes), window.start_ms, window.end_ms},
                                                          out));
  return std::string(as_text(out));
}

std::optional<std::string> codec::convert_without_python(const datum& value) const {
  if (value.format == nullptr || value.window) return std::nullopt;
  if (can_copy(value)) return value.bytes;
  if (has_functions() || value.format->has_functions()) return std::nullopt;
  if (value.format->is_json() && kind() == codec_kind::text) {
    if (const auto text = plain_string(value.bytes)) return std::string(*text);
    if (options_.to_text && is_canonical_scalar(value.bytes)) return value.bytes;
  } else if (value.format->is_json() && kind() == codec_kind::int64) {
    if (const auto number = json_int64(value.bytes)) return int64_bytes(*number);
  } else if (is_json() && value.format->kind() == codec_kind::int64) {
    return fmt::format_int(int64_at(value.bytes)).str();
  } else if (is_json() && value.format->kind() == codec_kind::text) {
    std::string out;
    values::append_json_string(out, value.bytes);
    return out;
  }
  return std::nullopt;
}

std::string codec::encode_object(const object& value) const {
  PyObject* const raw = value.get();
  const auto expect = [&](bool fits, std::string_view serde_name, std::string_view type) {
    if (fits) return;
    refuse_value(fmt::format(
        "{0} writes {1}, not {2}: convert it to {1}, or pass another serde, such as JSON, as key= or value= "
        "to the step that returns it. In a join, the other side must read its topic with that key= too, as in "
        "table(topic, key=ms.JSON)",
        serde_name, type, value.type_name()));
  };
  if (is_json()) {
    std::string out;
    write_json(value, options_.convert, types(), out);
    return out;
  }
  if (kind() == codec_kind::int64) {
    expect(PyLong_Check(raw) && !PyBool_Check(raw), "INT64", "int");
    return int64_bytes(value.integer());
  }
  if (kind() == codec_kind::float64) {
    expect(PyFloat_Check(raw), "FLOAT64", "float");
    return int64_bytes(std::bit_cast<std::int64_t>(PyFloat_AsDouble(raw)));
  }
  if (options_.to_text && !PyUnicode_Check(raw)) return std::string(options_.to_text(value).text());
  if (kind() == codec_kind::text) expect(PyUnicode_Check(raw), "TEXT", "str");
  if (kind() == codec_kind::bytes) expect(PyBytes_Check(raw), "BYTES", "bytes");
  return std::string(value.text());
}

void bind_codecs(module_functions& to) {
  to.add<make_codec>("codec");
  to.add<make_window_codec>("window_codec");
  to.add<make_reencoding_codec>("reencoding_codec");
  to.add<make_completing_codec>("completing_codec");
  to.add<make_state_codec>("state_codec");
  to.add<make_text_codec>("text_codec");
  to.add<make_chosen_key_codec>("chosen_key_codec");
  to.add<keep_keys_as_text>("keep_keys_as_text");
  to.add<make_row_codec>("row_codec");
  to.add<make_id_prefix_codec>("id_prefix_codec");
  to.add<make_identifying_codec>("identifying_codec");
  to.add<make_codec_with_members>("codec_with_members");
  to.add<encode_for_python>("encode");
  to.add<decode_for_python>("decode");
}

}  // namespace moldau::python
