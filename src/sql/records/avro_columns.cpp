#include "sql/records/avro_columns.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "moldau/connect/utf8.hpp"

namespace moldau::records {
namespace {

namespace avro = schema::avro;

/// Unlike `avro::input`, it allocates nothing and gives no reasons.
class avro_cursor {
 public:
  explicit avro_cursor(bytes_view payload) : rest_(payload), items_left_(payload.size()) {}

  [[nodiscard]] bytes_view rest() const { return rest_; }

  bool take_long(std::int64_t& to) {
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < rest_.size(); ++i) {
      const auto each = std::to_integer<std::uint64_t>(rest_[i]);
      if (i == 9 && each > 1) return false;
      bits |= (each & 0x7fU) << (7 * i);
      if (each >= 0x80) continue;
      rest_ = rest_.subspan(i + 1);
      to = static_cast<std::int64_t>((bits >> 1U) ^ (0 - (bits & 1U)));
      return true;
    }
    return false;
  }

  bool take_index(std::size_t count, std::size_t& to) {
    std::int64_t index = 0;
    if (!take_long(index)) return false;
    to = static_cast<std::size_t>(index);
    return to < count;
  }

  bool take_bytes(std::size_t size, bytes_view& to) {
    if (size > rest_.size()) return false;
    to = std::exchange(rest_, rest_.subspan(size)).first(size);
    return true;
  }

  bool take_sized(bytes_view& to) {
    std::int64_t size = 0;
    return take_long(size) && take_bytes(static_cast<std::size_t>(size), to);
  }

  /// A type with a plan isn't recursive, so the depth is bounded.
  bool skip(const avro::type& type) {
    std::int64_t number = 0;
    std::size_t index = 0;
    bytes_view bytes;
    switch (type.kind) {
      case avro::kind::null:
        return true;
      case avro::kind::boolean:
        return take_bytes(1, bytes);
      case avro::kind::int32:
      case avro::kind::int64:
      case avro::kind::enumeration:
        return take_long(number);
      case avro::kind::float32:
        return take_bytes(sizeof(float), bytes);
      case avro::kind::float64:
        return take_bytes(sizeof(double), bytes);
      case avro::kind::bytes:
      case avro::kind::string:
        return take_sized(bytes);
      case avro::kind::fixed:
        return take_bytes(type.size_bytes, bytes);
      case avro::kind::record:
        return spend(type.fields.size()) &&
               std::ranges::all_of(type.fields, [&](const avro::field& each) { return skip(*each.type); });
      case avro::kind::union_of:
        return take_index(type.branches.size(), index) && skip(*type.branches[index]);
      default:
        return skip_items(type);
    }
  }

 private:
  bool spend(std::size_t items) {
    if (items > items_left_) return false;
    items_left_ -= items;
    return true;
  }

  bool skip_items(const avro::type& type) {
    for (std::int64_t count = 0; take_long(count);) {
      if (count == 0) return true;
      // A negative count, which few writers use, fails here too.
      if (!spend(static_cast<std::size_t>(count))) return false;
      for (bytes_view key; count > 0; --count) {
        if ((type.kind == avro::kind::map && !take_sized(key)) || !skip(*type.items)) return false;
      }
    }
    return false;
  }

  bytes_view rest_;
  /// Nulls and empty records take no bytes, so the size alone doesn't bound the work.
  std::size_t items_left_;
};

bool read_avro_cell(avro_cursor& in, const avro::connect_plan& plan, cell& to) {
  bytes_view bytes = in.rest();
  to.kind = cell_kind::value;
  if (plan.avro->kind == avro::kind::string && plan.shape.name().empty()) {
    if (!in.take_sized(bytes)) return false;
    to.kind = cell_kind::text;
    to.text = as_text(bytes);
    return connect::is_utf8(to.text);
  }
  if (std::int64_t number = 0; plan.kind == connect::value_kind::int64 || plan.kind == connect::value_kind::int32) {
    if (!in.take_long(number)) return false;
    const bool is_long = plan.kind == connect::value_kind::int64;
    to.value = is_long ? connect::value(number) : connect::value(static_cast<std::int32_t>(number));
    return is_long || std::in_range<std::int32_t>(number);
  }
  if (double number = 0; plan.kind == connect::value_kind::float64) {
    if (!in.take_bytes(sizeof number, bytes)) return false;
    std::memcpy(&number, bytes.data(), sizeof number);
    to.value = number;
    return true;
  }
  // `decode_for_connect` takes bare bytes without their length.
  if (plan.avro->kind == avro::kind::bytes) {
    if (!in.take_sized(bytes)) return false;
  } else {
    if (!in.skip(*plan.avro)) return false;
    bytes = bytes.first(bytes.size() - in.rest().size());
  }
  auto got = avro::decode_for_connect(plan, bytes, {});
  if (!got) return false;
  to.value = *std::move(got);
  if (to.value.is_null()) to.kind = cell_kind::null;
  return true;
}

}  // namespace

std::optional<avro_columns> avro_columns::make(const avro::connect_plan& plan, std::span<const std::string> names) {
  const auto has = [&](std::string_view name) { return plan.shape.index_of(name).has_value(); };
  if (plan.avro->kind != avro::kind::record || (has("op") && has("source")) || has("__deleted")) return std::nullopt;
  avro_columns out;
  for (const avro::connect_plan& field : plan.children) {
    out.steps_.push_back(
        {.plan = &field, .is_nullable = field.avro->kind == avro::kind::union_of && field.avro->is_simple_union()});
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (const auto index = plan.shape.index_of(names[i])) out.steps_[*index].column = i;
  }
  return out;
}

bool avro_columns::read(bytes_view payload, std::span<cell> cells) const {
  avro_cursor in(payload);
  for (const step& each : steps_) {
    if (!each.column) {
      if (!in.skip(*each.plan->avro)) return false;
      continue;
    }
    std::size_t branch = 0;
    if (each.is_nullable && !in.take_index(each.plan->children.size(), branch)) return false;
    cell& to = cells[*each.column];
    to.type = &each.plan->shape;
    if (!read_avro_cell(in, each.is_nullable ? each.plan->children[branch] : *each.plan, to)) return false;
  }
  return in.rest().empty();
}

}  // namespace moldau::records
