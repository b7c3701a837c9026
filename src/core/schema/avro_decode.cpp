#include <fmt/format.h>

#include <bit>
#include <cstring>
#include <utility>

#include "core/schema/avro_codec.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::schema::avro {

using connect::value;
using connect::value_kind;

namespace {

static_assert(std::endian::native == std::endian::little, "floats are copied as they are");

/// Printing a decimal takes time in the square of its length.
constexpr std::size_t printed_decimal_bytes_max = 16 * 1024;

result<value> checked_string(bytes_view bytes) {
  if (!connect::is_utf8(as_text(bytes))) return invalid_data("a string isn't UTF-8");
  return value(as_text(bytes));
}

class generic_decoder {
 public:
  generic_decoder(input& from, notation to) : in_(from), to_(to) {}

  result<value> read(const type& writer, const type& reader) {
    const walk_budget::level level(in_.budget);
    MOLDAU_TRY(in_.check_budget());
    if (writer.kind == kind::union_of) {
      MOLDAU_TRY_ASSIGN(const std::size_t index, in_.read_index(writer.branches.size()));
      return read(*writer.branches[index], reader);
    }
    if (reader.kind == kind::union_of) {
      const type* const branch = matching_branch(reader, writer);
      if (branch == nullptr)
        return invalid_data(fmt::format("the reader's union has no branch for {}", writer.label()));
      MOLDAU_TRY_ASSIGN(value inner, read(writer, *branch));
      if (reader.is_simple_union() || inner.is_null()) return inner;
      in_.budget.spend(branch->label().size() / 32);
      return value::map({{branch->label(), inner}});
    }
    if (&writer != &reader && !is_resolvable(reader, writer)) {
      return invalid_data(fmt::format("the writer's {} can't be read as {}", writer.label(), reader.label()));
    }
    if (writer.kind == kind::record) return read_record(writer, reader);
    if (writer.items != nullptr) return read_items(writer, reader);
    MOLDAU_TRY_ASSIGN(const value scalar, in_.read_scalar(writer));
    return promote(scalar, reader);
  }

 private:
  [[nodiscard]] result<value> promote(const value& scalar, const type& reader) const {
    if (reader.scale) {
      if (scalar.bytes().empty()) return invalid_data("a decimal has no bytes");
      const value number = value::decimal(scalar.bytes(), *reader.scale);
      if (to_ == notation::native) return number;
      if (scalar.bytes().size() > printed_decimal_bytes_max) return invalid_data("a decimal is too long to print");
      in_.budget.spend(static_cast<std::size_t>(std::abs(*reader.scale)) / 16);
      return value(connect::decimal_text(number));
    }
    switch (reader.kind) {
      case kind::int64:
        return value(scalar.integer());
      case kind::float32:
        return value(static_cast<float>(scalar.number()));
      case kind::float64:
        return value(scalar.number());
      case kind::string:
        return scalar.kind() == value_kind::string ? scalar : checked_string(scalar.bytes());
      case kind::bytes:
        return scalar.kind() == value_kind::bytes ? scalar : value::bytes(scalar.bytes());
      case kind::enumeration:
        if (reader.position_of(scalar.text())) return scalar;
        if (!reader.properties["default"].is_null()) return reader.properties["default"];
        return invalid_data(fmt::format("the reader's {} has no symbol {}", reader.name, scalar.text()));
      default:
        return scalar;
    }
  }

  result<value> read_record(const type& writer, const type& reader) {
    std::vector<value::entry> out(reader.fields.size());
    std::vector<std::optional<std::size_t>> targets(writer.fields.size());
    for (std::size_t i = 0; i < reader.fields.size(); ++i) {
      const field& wanted = reader.fields[i];
      out[i].first = wanted.name;
      // Printing the value repeats the name.
      in_.budget.spend(wanted.name.text().size() / 32);
      const auto source = &writer == &reader ? i : matching_field(wanted, writer);
      if (source && targets[*source]) {
        return invalid_data(fmt::format("two fields of the reader take '{}'", writer.fields[*source].name.text()));
      }
      if (source) {
        targets[*source] = i;
        continue;
      }
      auto instead = read_default(wanted);
      if (!instead) return in_field(wanted.name.text(), instead.error());
      out[i].second = *std::move(instead);
    }
    for (std::size_t i = 0; i < writer.fields.size(); ++i) {
      const field& written = writer.fields[i];
      auto got = read(*written.type, targets[i] ? *reader.fields[*targets[i]].type : *written.type);
      if (!got) return in_field(written.name.text(), got.error());
      if (targets[i]) out[*targets[i]].second = *std::move(got);
    }
    return value::map(out);
  }

  result<value> read_default(const field& of) {
    if (!of.default_json) return invalid_data("the writer's schema lacks it, and it has no default");
    MOLDAU_TRY_ASSIGN(const std::string bytes, encode_default(*of.type, *of.default_json, in_.budget));
    input from(as_bytes(bytes));
    return generic_decoder(from, to_).read(*of.type, *of.type);
  }

  result<value> read_items(const type& writer, const type& reader) {
    std::vector<value> items;
    std::vector<value::entry> entries;
    while (true) {
      MOLDAU_TRY_ASSIGN(const std::uint64_t count, in_.read_block());
      if (count == 0) return writer.kind == kind::map ? value::map(entries) : value::array(items);
      for (std::uint64_t i = 0; i < count; ++i) {
        MOLDAU_TRY_ASSIGN(value key, writer.kind == kind::map ? in_.read_string() : result<value>());
        MOLDAU_TRY_ASSIGN(value item, read(*writer.items, *reader.items));
        if (writer.kind == kind::map) {
          entries.emplace_back(std::move(key), std::move(item));
        } else {
          items.push_back(std::move(item));
        }
      }
    }
  }

  input& in_;
  notation to_;
};

}  // namespace

result<std::int64_t> input::read_long() {
  return detail::take_zigzag(rest_);
}

result<bytes_view> input::take(std::uint64_t size) {
  if (size > rest_.size()) return invalid_data("the data ends too early");
  return std::exchange(rest_, rest_.subspan(size)).first(size);
}

result<bytes_view> input::take_sized() {
  MOLDAU_TRY_ASSIGN(const std::int64_t size, read_long());
  if (size < 0) return invalid_data("a length is negative");
  return take(static_cast<std::uint64_t>(size));
}

result<std::size_t> input::read_index(std::size_t count) {
  MOLDAU_TRY_ASSIGN(const std::int64_t index, read_long());
  if (index >= 0 && std::cmp_less(index, count)) return static_cast<std::size_t>(index);
  return invalid_data(fmt::format("a union or enum of {} has no member {}", count, index));
}

result<std::uint64_t> input::read_block() {
  MOLDAU_TRY_ASSIGN(const std::int64_t count, read_long());
  if (count >= 0) return static_cast<std::uint64_t>(count);
  // The block's size in bytes follows.
  MOLDAU_TRY(read_long());
  return 0 - static_cast<std::uint64_t>(count);
}

result<value> input::read_string() {
  MOLDAU_TRY_ASSIGN(const bytes_view bytes, take_sized());
  return checked_string(bytes);
}

result<value> input::read_scalar(const type& as) {
  const auto read_float = [this]<typename Float>(Float number) -> result<value> {
    MOLDAU_TRY_ASSIGN(const bytes_view bytes, take(sizeof number));
    std::memcpy(&number, bytes.data(), sizeof number);
    return value(number);
  };
  switch (as.kind) {
    case kind::boolean: {
      MOLDAU_TRY_ASSIGN(const bytes_view bytes, take(1));
      if (bytes[0] > std::byte{1}) return invalid_data("a boolean is neither 0 nor 1");
      return value(bytes[0] == std::byte{1});
    }
    case kind::int32:
    case kind::int64: {
      MOLDAU_TRY_ASSIGN(const std::int64_t number, read_long());
      if (as.kind == kind::int64) return value(number);
      if (!std::in_range<std::int32_t>(number)) return invalid_data("an int has more than 32 bits");
      return value(static_cast<std::int32_t>(number));
    }
    case kind::float32:
      return read_float(0.0F);
    case kind::float64:
      return read_float(0.0);
    case kind::string:
      return read_string();
    case kind::bytes:
    case kind::fixed: {
      MOLDAU_TRY_ASSIGN(const bytes_view bytes, as.kind == kind::fixed ? take(as.size_bytes) : take_sized());
      return value::bytes(bytes);
    }
    case kind::enumeration: {
      MOLDAU_TRY_ASSIGN(const std::size_t index, read_index(as.symbols.size()));
      budget.spend(as.symbols[index].size() / 16);
      return value(as.symbols[index]);
    }
    default:
      return value();
  }
}

result<void> input::check_budget() const {
  if (!budget.is_exhausted()) return {};
  return invalid_data("the data is nested too deeply, or has too many values for its size");
}

result<void> input::check_end() const {
  if (rest_.empty()) return {};
  return invalid_data(fmt::format("{} bytes follow the end of the data", rest_.size()));
}

result<value> decode(const type& writer, const type& reader, bytes_view payload, notation to) {
  // Confluent's format leaves out the length of a schema that is just bytes.
  std::string sized;
  if (writer.kind == kind::bytes) {
    detail::append_zigzag(sized, static_cast<std::int64_t>(payload.size()));
    payload = as_bytes(sized.append(as_text(payload)));
  }
  input from(payload);
  MOLDAU_TRY_ASSIGN(value out, generic_decoder(from, to).read(writer, reader));
  MOLDAU_TRY(from.check_end());
  return out;
}

}  // namespace moldau::schema::avro
