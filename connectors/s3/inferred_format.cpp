#include "inferred_format.hpp"

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "core/values/base64.hpp"
#include "core/values/inferred_types.hpp"
#include "core/values/json.hpp"
#include "core/values/marked_times.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::s3 {
namespace {

/// A nested object with more names than this has data in them, and becomes JSON text.
constexpr std::size_t inferred_fields_max = 1000;
constexpr int inferred_depth_max = 50;
constexpr std::int64_t exact_double_max = std::int64_t{1} << 53;

/// Null if the number needs more than the column's 38 digits, or more of them after the point.
connect::value to_column_decimal(const connect::value& number) {
  const auto out = connect::parse_decimal(values::to_json(number), values::inferred_decimal_scale);
  if (!out) return {};
  const auto is_digit = [](char one) { return one >= '0' && one <= '9'; };
  return std::ranges::count_if(connect::decimal_text(*out), is_digit) <= 38 ? *out : connect::value();
}

/// The type that holds all values of a field.
class inferred_type {
 public:
  void add(const connect::value& one) {
    using enum connect::value_kind;
    if (one.is_null() || is_mixed_) return;
    has_fraction_ = has_fraction_ || one.kind() == float64;
    has_large_integer_ = has_large_integer_ || one.integer() > exact_double_max || one.integer() < -exact_double_max;
    // Whole numbers become doubles, so that the column keeps its type when a later object has a fraction.
    const connect::value_kind kind = one.kind() == int64 || one.kind() == decimal ? float64 : one.kind();
    has_long_fraction_ = has_long_fraction_ || one.kind() == decimal;
    is_mixed_ = kind_ != null && kind_ != kind;
    kind_ = kind;
    if (kind == string) ++text_count_;
    if (kind == array) child("", 0);
    for (const connect::value& item : one.items()) children_[0].add(item);
    for (std::size_t i = 0; i < one.map_size() && !is_mixed_; ++i) {
      child(one.map_key(i).text(), i).add(one.map_value(i));
      is_mixed_ = children_.size() > inferred_fields_max;
    }
  }
  /// Call it after `add`, with the value from before it became JSON, in which a time is only text.
  void add_marked_times(const connect::value& one) {
    if (const values::logical_kind kind = values::marked_kind(one); kind != values::logical_kind::none) {
      if (time_count_ == 0) time_kind_ = kind;
      if (kind == time_kind_) ++time_count_;
    }
    for (std::size_t i = 0; i < one.map_size() && !is_mixed_; ++i) {
      if (may_hold_times(one.map_value(i))) child(one.map_key(i).text(), i).add_marked_times(one.map_value(i));
    }
    if (one.kind() != connect::value_kind::array || is_mixed_) return;
    for (const connect::value& item : one.items()) child("", 0).add_marked_times(item);
  }
  /// Call it after `add`, with the value from before it became JSON. `name` is its field's, or its list's.
  void add_declared_types(const connect::value& one, std::string_view name) {
    using enum connect::value_kind;
    if (is_mixed_) return;
    if (one.kind() == bytes) ++bytes_count_;
    is_whole_ = is_whole_ || (one.kind() == int64 && (values::is_declared_number(one) || values::is_id_name(name)));
    is_decimal_ = is_decimal_ || (one.kind() == decimal && values::is_declared_number(one));
    for (std::size_t i = 0; i < one.map_size(); ++i) {
      child(one.map_key(i).text(), i).add_declared_types(one.map_value(i), one.map_key(i).text());
    }
    if (one.kind() != array) return;
    for (const connect::value& item : one.items()) child("", 0).add_declared_types(item, name);
  }
  /// Call it with each parsed row after the last `add`.
  void check_decimals(const connect::value& one) {
    if (is_mixed_ || one.is_null()) return;
    is_mixed_ = is_decimal_ && to_column_decimal(one).is_null();
    for (const connect::value& item : one.items()) children_[0].check_decimals(item);
    for (std::size_t i = 0; i < one.map_size(); ++i) child(one.map_key(i).text(), i).check_decimals(one.map_value(i));
  }
  [[nodiscard]] bool has_decimals() const {
    return is_decimal_ || std::ranges::any_of(children_, &inferred_type::has_decimals);
  }
  [[nodiscard]] bool is_json_text() const {
    const bool exceeds_double = !is_decimal_ && (has_long_fraction_ || (has_fraction_ && has_large_integer_));
    return is_mixed_ || exceeds_double || (kind_ == connect::value_kind::map && children_.empty());
  }

  /// Call it after the last `add`, and before `convert`.
  const connect::schema& make_schema() {
    using enum connect::value_kind;
    connect::schema_parts parts{.type = connect::schema_type::string, .is_optional = true};
    if (is_json_text()) return type_ = connect::schema(parts);
    if (is_decimal_) {
      return type_ = connect::schema::decimal(values::inferred_decimal_scale)
                         .parameter("connect.decimal.precision", "38")
                         .optional();
    }
    if (is_bytes()) parts.type = connect::schema_type::bytes;
    if (is_time() && time_kind_ == values::logical_kind::date) return type_ = connect::schema::date().optional();
    if (is_time()) {
      // The encoder in connectors/parquet reads these two.
      parts.type = connect::schema_type::int64;
      parts.parameters = {{"moldau.timestamp.digits", "6"},
                          {"moldau.timestamp.zone", time_kind_ == values::logical_kind::instant ? "UTC" : ""}};
    }
    if (kind_ == boolean) parts.type = connect::schema_type::boolean;
    if (kind_ == float64) parts.type = is_integer() ? connect::schema_type::int64 : connect::schema_type::float64;
    if (kind_ == array) {
      parts.type = connect::schema_type::array;
      parts.items = children_[0].make_schema();
    } else if (kind_ == map) {
      parts.type = connect::schema_type::structure;
      // A guessed type would conflict with the column's real one in other objects. Parquet needs at least one field.
      const auto is_unknown = [](const inferred_type& one) { return one.kind_ == connect::value_kind::null; };
      if (!std::ranges::all_of(children_, is_unknown)) std::erase_if(children_, is_unknown);
      for (inferred_type& one : children_) parts.fields.emplace_back(one.name_, one.make_schema());
    }
    return type_ = connect::schema(parts);
  }

  [[nodiscard]] connect::value convert(const connect::value& one) const {
    using enum connect::value_kind;
    if (one.is_null()) return one;
    if (is_json_text()) return values::to_json(one);
    if (is_time()) {
      const std::int64_t us = values::count_marked_time(values::mark_time(time_kind_, one), 6).value();
      if (time_kind_ != values::logical_kind::date) return us;
      return connect::value::date(static_cast<std::int32_t>(us / 86'400'000'000));
    }
    if (is_decimal_) return to_column_decimal(one);
    if (is_bytes()) return connect::value::bytes(as_bytes(values::from_base64(one.text()).value()));
    if (kind_ == float64 && !is_integer()) return one.number();
    if (kind_ != array && kind_ != map) return one;
    std::vector<connect::value> parts;
    for (const connect::value& item : one.items()) parts.push_back(children_[0].convert(item));
    if (kind_ == array) return connect::value::array(parts);
    for (const inferred_type& each : children_) parts.push_back(each.convert(one[each.name_]));
    return connect::value::structure(type_, parts);
  }

 private:
  static bool may_hold_times(const connect::value& one) {
    return one.kind() == connect::value_kind::map || one.kind() == connect::value_kind::array ||
           values::marked_kind(one) != values::logical_kind::none;
  }
  [[nodiscard]] bool is_time() const { return time_count_ > 0 && time_count_ == text_count_; }
  [[nodiscard]] bool is_bytes() const { return bytes_count_ > 0 && bytes_count_ == text_count_; }
  [[nodiscard]] bool is_integer() const { return has_large_integer_ || (is_whole_ && !has_fraction_); }
  inferred_type& child(std::string_view name, std::size_t likely_index) {
    if (likely_index < children_.size() && children_[likely_index].name_ == name) return children_[likely_index];
    const auto found = std::ranges::find(children_, name, &inferred_type::name_);
    if (found != children_.end()) return *found;
    children_.emplace_back().name_ = name;
    return children_.back();
  }

  std::string name_;
  connect::value_kind kind_ = connect::value_kind::null;
  bool is_mixed_ = false;
  bool has_fraction_ = false;
  bool has_large_integer_ = false;
  /// A number has more digits than a double holds.
  bool has_long_fraction_ = false;
  /// The types that values have declared.
  bool is_whole_ = false;
  bool is_decimal_ = false;
  std::size_t bytes_count_ = 0;
  /// The texts, and those of them that are times of the first one's kind.
  std::size_t text_count_ = 0;
  std::size_t time_count_ = 0;
  values::logical_kind time_kind_ = values::logical_kind::none;
  std::vector<inferred_type> children_;
  connect::schema type_;
};

class inferring_encoder final : public object_encoder {
 public:
  inferring_encoder(std::shared_ptr<object_format> typed, bool keeps_types)
      : typed_(std::move(typed)), keeps_types_(keeps_types) {}

  result<void> add(const connect::value& one, std::string_view prepared, std::string& /*out*/) override {
    MOLDAU_TRY_ASSIGN(const connect::value row, values::parse_json(prepared));
    row_type_.add(row);
    row_type_.add_marked_times(one);
    if (keeps_types_) row_type_.add_declared_types(one, "");
    if (row_type_.is_json_text()) {
      return connect::fatal("The records have more than " + std::to_string(inferred_fields_max) +
                            " different fields, which is too many for columns without a schema. Use JsonFormat");
    }
    held_bytes_ += sizeof(std::string) + rows_.emplace_back(prepared).capacity();
    return {};
  }
  result<void> flush(std::string& /*out*/) override { return {}; }
  result<void> finish(std::string& out) override {
    if (row_type_.has_decimals()) {
      for (const std::string& row : rows_) row_type_.check_decimals(values::parse_json(row).value());
    }
    const connect::schema& type = row_type_.make_schema();
    MOLDAU_TRY_ASSIGN(const auto encoder, typed_->open(type));
    for (std::string prepared; !rows_.empty(); rows_.pop_front()) {
      MOLDAU_TRY_ASSIGN(const connect::value parsed, values::parse_json(rows_.front()));
      const connect::value row = row_type_.convert(parsed);
      MOLDAU_TRY(typed_->prepare(type, row, prepared));
      MOLDAU_TRY(encoder->add(row, prepared, out));
    }
    return encoder->finish(out);
  }
  [[nodiscard]] std::size_t held_bytes() const override { return held_bytes_; }

 private:
  std::shared_ptr<object_format> typed_;
  bool keeps_types_;
  inferred_type row_type_;
  /// As JSON, which is smaller than values.
  std::deque<std::string> rows_;
  std::size_t held_bytes_ = 0;
};

class inferring_format final : public object_format {
 public:
  inferring_format(std::unique_ptr<object_format> typed, bool keeps_types)
      : typed_(std::move(typed)), keeps_types_(keeps_types) {}

  result<void> prepare(const connect::schema& type, const connect::value& one, std::string& prepared) override {
    if (type) return typed_->prepare(type, one, prepared);
    prepared.clear();
    MOLDAU_TRY(values::append_json(prepared, one, {.depth_max = inferred_depth_max}));
    if (prepared.starts_with("{\"")) return {};
    return connect::bad_data("The value has no schema and is no JSON object with fields, so it has no columns");
  }
  result<std::unique_ptr<object_encoder>> open(const connect::schema& type) override {
    if (type) return typed_->open(type);
    return std::make_unique<inferring_encoder>(typed_, keeps_types_);
  }

 private:
  std::shared_ptr<object_format> typed_;
  bool keeps_types_;
};

}  // namespace

std::unique_ptr<object_format> with_inferred_schemas(std::unique_ptr<object_format> typed, bool keeps_types) {
  return std::make_unique<inferring_format>(std::move(typed), keeps_types);
}

}  // namespace moldau::connectors::s3
