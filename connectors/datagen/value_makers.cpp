#include "value_makers.hpp"

#include <algorithm>
#include <bit>
#include <cfloat>
#include <cmath>
#include <set>
#include <utility>

#include "annotations.hpp"
#include "core/schema/avro_codec.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/schema/framing.hpp"
#include "text_pattern.hpp"

namespace moldau::connectors::datagen {
namespace {

namespace avro = schema::avro;
using connect::value;
using connect::value_kind;
using schema::detail::append_zigzag;

constexpr std::string_view annotations_name = "arg.properties";
constexpr std::size_t makers_max = 10'000;
constexpr int length_attempts_max = 10'000;
constexpr std::int64_t day_ms = 86'400'000;

std::unexpected<error> too_large() {
  return bad_annotation("a record would be too large; lower the lengths and repetitions");
}

result<void> spend(record_draft& draft, std::size_t steps) {
  if (steps > draft.steps_left) return too_large();
  draft.steps_left -= steps;
  return {};
}

result<void> append_sized(record_draft& draft, std::string_view bytes) {
  append_zigzag(draft.bytes, static_cast<std::int64_t>(bytes.size()));
  draft.bytes += bytes;
  return spend(draft, bytes.size());
}

result<void> append_encoded(std::string& to, const avro::type& type, const value& from, avro::notation how) {
  std::string bytes;
  MOLDAU_TRY(avro::encode(type, from, {.from = how}, bytes));
  // `encode` writes a whole payload, in which plain bytes have no length.
  if (type.kind == avro::kind::bytes) append_zigzag(to, static_cast<std::int64_t>(bytes.size()));
  to += bytes;
  return {};
}

/// Little-endian.
template <typename Bits, typename Real>
void append_real(std::string& to, Real number) {
  const auto bits = std::bit_cast<Bits>(number);
  for (unsigned shift = 0; shift < 8 * sizeof bits; shift += 8) to += static_cast<char>(bits >> shift & 0xffU);
}

/// Dates and timestamps lie in 2020 to 2024, since most systems refuse random ones.
integer_range usual_range(std::string_view logical_type, integer_range limits) {
  constexpr std::int64_t first_day = 18'262;
  constexpr std::int64_t last_day = 20'088;
  const std::int64_t day = logical_type.ends_with("-micros") ? 1000 * day_ms : day_ms;
  integer_range out = limits;
  if (logical_type == "date") out = {.least = first_day, .most = last_day};
  if (logical_type.starts_with("time-")) out = {.least = 0, .most = day - 1};
  if (logical_type.contains("timestamp-")) out = {.least = first_day * day, .most = last_day * day};
  return out.most <= limits.most ? out : limits;
}

using text_maker = std::function<result<std::string>(record_draft&)>;

result<text_maker> compile_regex(std::string_view regex, annotations& given) {
  auto pattern = text_pattern::parse(regex);
  if (!pattern) return bad_annotation("the regex " + std::string(regex) + " can't be used: " + pattern.error().message);
  const value& length_json = given.take("length");
  MOLDAU_TRY_ASSIGN(integer_range length, given.take_length());
  const std::int64_t extra_repeats = length.most;
  // Beside a regex, a single number is a minimum.
  if (length_json["max"].is_null()) length.most = INT64_MAX;
  if (length_json.is_null()) length.least = 0;
  return [pattern = *std::move(pattern), length, extra_repeats](record_draft& draft) -> result<std::string> {
    for (int attempt = 0; attempt < length_attempts_max; ++attempt) {
      std::string text;
      if (!pattern.generate(draft.random, extra_repeats, draft.steps_left, text)) return too_large();
      const auto size = std::ranges::count_if(text, [](unsigned char byte) { return (byte & 0xc0U) != 0x80U; });
      if (size >= length.least && size <= length.most) return text;
    }
    return bad_annotation("a regex has too few matches of the wanted length");
  };
}

class maker_compiler {
 public:
  maker_compiler(std::uint64_t first_position, std::vector<std::string>& warnings)
      : first_position_(first_position), warnings_(warnings) {}

  result<value_maker> compile(const avro::type& type, const value& json, const std::string& path) {
    if (++count_ > makers_max) return bad_annotation("the schema has too many fields");
    if (open_.size() > schema::schema_depth_max || !open_.insert(&type).second) {
      return bad_annotation("the schema is recursive, or nested too deeply");
    }
    if (!json.is_null() && json.kind() != value_kind::map) return bad_annotation("arg.properties must be an object");
    annotations given(json);
    const value& options = given.take("options");
    result<value_maker> out = options.is_null() ? compile_kind(type, given, path) : compile_options(type, options);
    open_.erase(&type);
    if (!out && failed_path_.empty()) failed_path_ = path;
    if (const std::string names = given.unused(); !names.empty()) warnings_.push_back(path + " ignores " + names);
    return out;
  }

  [[nodiscard]] const std::string& failed_path() const { return failed_path_; }

 private:
  result<value_maker> compile(const avro::type& type, const std::string& path) {
    return compile(type, type.properties[annotations_name], path);
  }

  result<value_maker> compile_kind(const avro::type& type, annotations& given, const std::string& path) {
    switch (type.kind) {
      case avro::kind::null:
        return [](record_draft&) { return result<void>(); };
      case avro::kind::boolean:
        return compile_boolean(given);
      case avro::kind::int32:
        return compile_integer(type, given, {.least = INT32_MIN, .most = INT32_MAX});
      case avro::kind::int64:
        return compile_integer(type, given, {.least = INT64_MIN, .most = INT64_MAX});
      case avro::kind::float32:
      case avro::kind::float64:
        return compile_real(type.kind == avro::kind::float32, given);
      case avro::kind::bytes:
      case avro::kind::fixed:
        return type.scale ? compile_decimal(type, *type.scale, given) : compile_bytes(type, given);
      case avro::kind::string:
        return compile_string(type, given);
      case avro::kind::enumeration:
        if (type.symbols.empty()) return bad_annotation("an enum has no symbols");
        return [count = type.symbols.size()](record_draft& draft) {
          append_zigzag(draft.bytes, static_cast<std::int64_t>(draft.random.below(count)));
          return result<void>();
        };
      case avro::kind::record:
        return compile_record(type, path);
      case avro::kind::array:
      case avro::kind::map:
        return compile_collection(type, given, path);
      case avro::kind::union_of:
        return compile_union(type, path);
    }
    std::unreachable();
  }

  static result<value_maker> compile_options(const avro::type& type, const value& options) {
    if (options.items().empty()) return bad_annotation("options must be a list of values; files aren't read");
    const avro::notation how = type.scale ? avro::notation::json : avro::notation::default_json;
    std::vector<std::string> encoded;
    for (const value& one : options.items()) {
      const auto done = append_encoded(encoded.emplace_back(), type, one, how);
      if (!done) return bad_annotation("an option doesn't fit the type: " + done.error().message);
    }
    return [encoded = std::move(encoded)](record_draft& draft) {
      const std::string& chosen = encoded[draft.random.below(encoded.size())];
      draft.bytes += chosen;
      return spend(draft, chosen.size());
    };
  }

  result<value_maker> compile_boolean(annotations& given) const {
    if (const value& iteration = given.take("iteration"); !iteration.is_null()) {
      if (iteration["start"].kind() != value_kind::boolean) return bad_annotation("start must be true or false");
      return [position = first_position_ + (iteration["start"].boolean() ? 1 : 0)](record_draft& draft) mutable {
        draft.bytes += static_cast<char>(position++ % 2);
        return result<void>();
      };
    }
    const value& json = given.take("odds");
    MOLDAU_TRY_ASSIGN(const double odds, json.is_null() ? 0.5 : real_of(json, "odds"));
    if (odds < 0 || odds > 1) return bad_annotation("odds must lie between 0 and 1");
    return [odds](record_draft& draft) {
      draft.bytes += static_cast<char>(draft.random.fraction() < odds);
      return result<void>();
    };
  }

  result<value_maker> compile_integer(const avro::type& type, annotations& given, integer_range limits) const {
    if (const value& iteration = given.take("iteration"); !iteration.is_null()) {
      MOLDAU_TRY_ASSIGN(const number_sequence numbers, number_sequence::parse(iteration, limits));
      return [numbers, position = first_position_](record_draft& draft) mutable {
        append_zigzag(draft.bytes, numbers.at(position++));
        return result<void>();
      };
    }
    MOLDAU_TRY_ASSIGN(const integer_range range,
                      given.take_integer_range(limits, usual_range(type.properties["logicalType"].text(), limits)));
    return [range](record_draft& draft) {
      append_zigzag(draft.bytes, draft.random.between(range.least, range.most));
      return result<void>();
    };
  }

  result<value_maker> compile_real(bool is_float, annotations& given) const {
    std::function<double(random_source&)> next;
    if (const value& iteration = given.take("iteration"); !iteration.is_null()) {
      MOLDAU_TRY_ASSIGN(const real_sequence numbers, real_sequence::parse(iteration));
      next = [numbers, position = first_position_](random_source&) mutable { return numbers.at(position++); };
    } else {
      MOLDAU_TRY_ASSIGN(const real_range range, given.take_real_range(is_float ? FLT_MAX : DBL_MAX, {}));
      next = [range](random_source& random) { return std::lerp(range.least, range.most, random.fraction()); };
    }
    return [is_float, next = std::move(next)](record_draft& draft) {
      const double number = next(draft.random);
      if (is_float) {
        append_real<std::uint32_t>(draft.bytes, static_cast<float>(std::clamp<double>(number, -FLT_MAX, FLT_MAX)));
      } else {
        append_real<std::uint64_t>(draft.bytes, number);
      }
      return result<void>();
    };
  }

  static result<value_maker> compile_decimal(const avro::type& type, std::int32_t scale, annotations& given) {
    // Doubles hold this many digits exactly.
    constexpr std::int32_t digits_max = 15;
    if (scale < 0 || scale > digits_max) return bad_annotation("a decimal with a scale above 15 needs options");
    const double unit = std::pow(10.0, scale);
    const double end = std::pow(10.0, type.precision > 0 ? std::min(type.precision, digits_max) : digits_max);
    MOLDAU_TRY_ASSIGN(const real_range range, given.take_real_range(end / unit, {.least = 0, .most = end / unit}));
    const std::int64_t least = std::llround(std::max(range.least * unit, 1 - end));
    const std::int64_t most = std::max<std::int64_t>(least, std::llround(range.most * unit) - 1);
    return [&type, scale, least, most](record_draft& draft) -> result<void> {
      const std::string text = std::to_string(draft.random.between(least, most)) + "e-" + std::to_string(scale);
      MOLDAU_TRY_ASSIGN(const value number, connect::parse_decimal(text, scale));
      MOLDAU_TRY(spend(draft, type.size_bytes + text.size()));
      return append_encoded(draft.bytes, type, number, avro::notation::native);
    };
  }

  static result<value_maker> compile_bytes(const avro::type& type, annotations& given) {
    const bool is_fixed = type.kind == avro::kind::fixed;
    const auto size = static_cast<std::int64_t>(type.size_bytes);
    MOLDAU_TRY_ASSIGN(const integer_range length, is_fixed ? integer_range(size, size) : given.take_length());
    return [is_fixed, length](record_draft& draft) -> result<void> {
      const std::int64_t count = draft.random.between(length.least, length.most);
      MOLDAU_TRY(spend(draft, static_cast<std::size_t>(count)));
      if (!is_fixed) append_zigzag(draft.bytes, count);
      for (std::int64_t i = 0; i < count; ++i) draft.bytes += static_cast<char>(draft.random.next());
      return {};
    };
  }

  result<text_maker> compile_text(const avro::type& type, annotations& given) const {
    if (const value& regex = given.take("regex"); !regex.is_null()) {
      if (regex.kind() != value_kind::string) return bad_annotation("regex must be a string");
      return compile_regex(regex.text(), given);
    }
    if (const value& iteration = given.take("iteration"); !iteration.is_null()) {
      MOLDAU_TRY_ASSIGN(const number_sequence numbers,
                        number_sequence::parse(iteration, {.least = INT64_MIN, .most = INT64_MAX}));
      return [numbers, position = first_position_](record_draft&) mutable -> result<std::string> {
        return std::to_string(numbers.at(position++));
      };
    }
    if (type.properties["logicalType"].text() == "uuid") {
      return compile_regex("[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}", given);
    }
    MOLDAU_TRY_ASSIGN(const integer_range length, given.take_length());
    return [length](record_draft& draft) -> result<std::string> {
      std::string text(static_cast<std::size_t>(draft.random.between(length.least, length.most)), ' ');
      for (char& letter : text) letter = static_cast<char>(draft.random.between('a', 'z'));
      return text;
    };
  }

  result<value_maker> compile_string(const avro::type& type, annotations& given) const {
    MOLDAU_TRY_ASSIGN(text_maker next, compile_text(type, given));
    const value prefix = given.take("prefix");
    const value suffix = given.take("suffix");
    for (const value& one : {prefix, suffix}) {
      if (!one.is_null() && one.kind() != value_kind::string)
        return bad_annotation("prefix and suffix must be strings");
    }
    return [next = std::move(next), prefix, suffix](record_draft& draft) -> result<void> {
      MOLDAU_TRY_ASSIGN(std::string text, next(draft));
      return append_sized(draft, text.insert(0, prefix.text()).append(suffix.text()));
    };
  }

  result<value_maker> compile_record(const avro::type& type, const std::string& path) {
    std::vector<value_maker> fields;
    for (const avro::field& one : type.fields) {
      const std::string name = std::string(path).append(".").append(one.name.text());
      if (!one.properties[annotations_name].is_null()) {
        warnings_.push_back(name + " ignores arg.properties beside its type; they belong inside the type");
      }
      MOLDAU_TRY_ASSIGN(value_maker next, compile(*one.type, name));
      fields.push_back(std::move(next));
    }
    return [fields = std::move(fields)](record_draft& draft) -> result<void> {
      MOLDAU_TRY(spend(draft, fields.size()));
      for (const value_maker& next : fields) MOLDAU_TRY(next(draft));
      return {};
    };
  }

  result<value_maker> compile_collection(const avro::type& type, annotations& given, const std::string& path) {
    MOLDAU_TRY_ASSIGN(const integer_range length, given.take_length());
    MOLDAU_TRY_ASSIGN(value_maker item, compile(*type.items, path));
    value_maker key;
    if (type.kind == avro::kind::map) {
      static const avro::type text{.kind = avro::kind::string};
      MOLDAU_TRY_ASSIGN(key, compile(text, given.take("keys"), path));
    }
    return [length, key = std::move(key), item = std::move(item)](record_draft& draft) -> result<void> {
      std::set<std::string> keys;
      for (std::int64_t left = draft.random.between(length.least, length.most); left > 0; --left) {
        // Connect's values take far more memory than their encoding.
        MOLDAU_TRY(spend(draft, 16));
        // Each item is a block of its own, because a map's repeated keys are left out.
        const std::size_t begin = draft.bytes.size();
        append_zigzag(draft.bytes, 1);
        if (key) MOLDAU_TRY(key(draft));
        if (key && !keys.insert(draft.bytes.substr(begin)).second) {
          draft.bytes.resize(begin);
        } else {
          MOLDAU_TRY(item(draft));
        }
      }
      append_zigzag(draft.bytes, 0);
      return {};
    };
  }

  result<value_maker> compile_union(const avro::type& type, const std::string& path) {
    if (type.branches.empty()) return bad_annotation("a union has no branches");
    std::vector<value_maker> branches;
    for (const avro::type* branch : type.branches) {
      MOLDAU_TRY_ASSIGN(value_maker next, compile(*branch, path));
      branches.push_back(std::move(next));
    }
    return [branches = std::move(branches)](record_draft& draft) {
      const std::uint64_t index = draft.random.below(branches.size());
      append_zigzag(draft.bytes, static_cast<std::int64_t>(index));
      return branches[index](draft);
    };
  }

  std::uint64_t first_position_;
  std::vector<std::string>& warnings_;
  std::set<const avro::type*> open_;
  std::size_t count_ = 0;
  std::string failed_path_;
};

}  // namespace

result<value_maker> compile_maker(const avro::type& root, std::uint64_t first_position,
                                  std::vector<std::string>& warnings) {
  maker_compiler compiler(first_position, warnings);
  auto out = compiler.compile(root, root.properties[annotations_name], std::string(root.short_label()));
  if (!out) return bad_annotation(compiler.failed_path() + ": " + out.error().message);
  return out;
}

}  // namespace moldau::connectors::datagen
