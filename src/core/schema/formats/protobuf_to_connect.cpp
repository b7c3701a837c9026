#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <utility>

#include "core/schema/formats/formats.hpp"
#include "core/schema/formats/protobuf_description.hpp"
#include "core/schema/formats/protobuf_file.hpp"
#include "core/schema/formats/text_budget.hpp"
#include "core/schema/limits.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::schema::protobuf {

using connect::schema_parts;
using connect::schema_type;
using connect::value;
using connect::value_kind;

namespace {

using meta_params = std::vector<std::pair<std::string, std::string>>;

/// The `params` of Confluent's `field_meta` or `message_meta` option.
meta_params read_meta(const pb::UnknownFieldSet& options) {
  const auto each_of = [](const pb::UnknownFieldSet& set, int number, const auto& visit) {
    for (int i = 0; i < set.field_count(); ++i) {
      const pb::UnknownField& field = set.field(i);
      if (field.number() == number && field.type() == pb::UnknownField::TYPE_LENGTH_DELIMITED)
        visit(field.length_delimited());
    }
  };
  meta_params out;
  each_of(options, meta_option_number, [&](const std::string& meta_bytes) {
    pb::UnknownFieldSet meta;
    if (!meta.ParseFromString(meta_bytes)) return;
    each_of(meta, 2, [&](const std::string& entry_bytes) {
      pb::UnknownFieldSet entry;
      if (!entry.ParseFromString(entry_bytes)) return;
      out.emplace_back();
      each_of(entry, 1, [&](const std::string& given) { out.back().first = given; });
      each_of(entry, 2, [&](const std::string& given) { out.back().second = given; });
    });
  });
  return out;
}

void apply_meta(const pb::UnknownFieldSet& options, schema_parts& into) {
  for (const auto& [name, text] : read_meta(options)) {
    if (name == "connect.type") {
      if (into.type == schema_type::int32 && text == "int8") into.type = schema_type::int8;
      if (into.type == schema_type::int32 && text == "int16") into.type = schema_type::int16;
    } else if (name == "connect.name") {
      // Connect's own logical types have messages of their own.
      if (!text.starts_with("org.apache.kafka.connect.data.")) into.name = text;
    } else if (name == "connect.version") {
      into.version = connect::detail::parse<std::int32_t>(text);
    } else {
      const bool is_precision = name == "precision" && into.name == connect::decimal_name;
      into.parameters.emplace_back(is_precision ? precision_parameter : name, text);
    }
  }
}

/// Whether a converter wrote this list of entries for a map. Other lists of keys and values may repeat a key.
bool is_converted_map(const pb::FieldDescriptor& field) {
  if (!has_entries(field)) return false;
  const std::string& name = field.message_type()->name();
  const meta_params params = read_meta(field.options().unknown_fields());
  return (name.starts_with(default_message_name) && name.ends_with("Entry")) ||
         std::ranges::count(params, meta_params::value_type("connect.type", "map")) > 0;
}

schema_type scalar_type(const pb::FieldDescriptor& field) {
  using enum pb::FieldDescriptor::CppType;
  switch (field.cpp_type()) {
    case CPPTYPE_BOOL:
      return schema_type::boolean;
    case CPPTYPE_INT32:
      return schema_type::int32;
    case CPPTYPE_INT64:
    case CPPTYPE_UINT32:
    case CPPTYPE_UINT64:
      return schema_type::int64;
    case CPPTYPE_FLOAT:
      return schema_type::float32;
    case CPPTYPE_DOUBLE:
      return schema_type::float64;
    default:
      return field.type() == pb::FieldDescriptor::TYPE_BYTES ? schema_type::bytes : schema_type::string;
  }
}

class message_planner {
 public:
  message_planner(const connect_options& options, bool is_exact) : options_(options), is_exact_(is_exact) {}

  /// Fills in `to.children`, and returns the parts of its shape.
  result<schema_parts> plan_message(const pb::Descriptor& type, connect_plan& to) {
    const walk_budget::level level(budget_);
    budget_.spend(static_cast<std::size_t>(type.field_count()));
    if (budget_.is_exhausted()) return too_complex_for_connect();
    const value_kind logical = logical_kind(type);
    if (logical == value_kind::date) return connect::schema::date().parts();
    if (is_exact_ && logical == value_kind::time) {
      return schema_parts{.type = schema_type::int64, .name = "io.debezium.time.NanoTime"};
    }
    // Nanoseconds in an int64 would reach only from 1677 to 2262.
    if (is_exact_ && logical == value_kind::timestamp) return schema_parts{.name = "io.debezium.time.ZonedTimestamp"};
    if (logical == value_kind::time) return connect::schema::time().parts();
    if (logical == value_kind::timestamp) return connect::schema::timestamp().parts();
    if (logical == value_kind::decimal) {
      return schema_parts{.type = schema_type::bytes, .name = std::string(connect::decimal_name), .version = 1};
    }
    if (is_wrapper(type) && (options_.wraps_optional || to.field == nullptr)) {
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(), plan_single(*type.field(0)));
      if (to.children.back().shape.name() == connect::decimal_name) return to.children.back().shape.parts();
      return schema_parts{.type = to.children.back().shape.type()};
    }
    schema_parts out{.type = schema_type::structure};
    if (!type.name().starts_with(default_message_name)) out.name = type.name();
    apply_meta(type.options().unknown_fields(), out);
    open_messages_.insert(&type);
    for (int i = 0; i < type.field_count(); ++i) {
      const pb::FieldDescriptor& field = *type.field(i);
      const pb::OneofDescriptor* const group = field.real_containing_oneof();
      if (group != nullptr && field.index_in_oneof() > 0) continue;
      MOLDAU_TRY_ASSIGN(to.children.emplace_back(), group != nullptr ? plan_oneof(*group) : plan_field(field));
      out.fields.emplace_back(group != nullptr ? oneof_field_name(*group) : without_aliases(field.name()),
                              to.children.back().shape);
    }
    open_messages_.erase(&type);
    return out;
  }

 private:
  result<connect_plan> plan_oneof(const pb::OneofDescriptor& group) {
    connect_plan out{.oneof = &group};
    schema_parts parts{
        .type = schema_type::structure, .is_optional = true, .name = std::string(oneof_struct_prefix) + group.name()};
    for (int i = 0; i < group.field_count(); ++i) {
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan_single(*group.field(i)));
      parts.fields.emplace_back(without_aliases(group.field(i)->name()), out.children.back().shape);
    }
    texts_.spend(parts);
    out.shape = connect::schema(parts);
    return out;
  }

  result<connect_plan> plan_field(const pb::FieldDescriptor& field) {
    if (!field.is_repeated()) return plan_single(field);
    connect_plan out{.field = &field};
    if (field.is_map()) {
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan_single(*field.message_type()->map_key()));
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan_single(*field.message_type()->map_value(), &field));
      out.shape = connect::schema::map(out.children[0].shape.optional(false), out.children[1].shape).optional();
    } else if (is_converted_map(field)) {
      const walk_budget::level level(budget_);
      if (budget_.is_exhausted()) return too_complex_for_connect();
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan_single(*field.message_type()->field(0)));
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan_field(*field.message_type()->field(1)));
      schema_parts parts{.type = schema_type::map,
                         .is_optional = true,
                         .keys = out.children[0].shape.optional(false),
                         .items = out.children[1].shape};
      apply_meta(field.options().unknown_fields(), parts);
      texts_.spend(parts);
      out.shape = connect::schema(parts);
    } else {
      MOLDAU_TRY_ASSIGN(out.children.emplace_back(), plan_single(field));
      out.shape = connect::schema::array(out.children[0].shape).optional();
    }
    return out;
  }

  /// One value of the field. The metadata of a map's values stands at the map's field.
  result<connect_plan> plan_single(const pb::FieldDescriptor& field, const pb::FieldDescriptor* map = nullptr) {
    connect_plan out{.field = &field};
    schema_parts parts{.type = scalar_type(field)};
    if (is_exact_ && field.cpp_type() == pb::FieldDescriptor::CPPTYPE_UINT64) {
      parts = connect::schema::decimal(0).parameter(precision_parameter, "20").parts();
    }
    if (const pb::Descriptor* const type = field.message_type()) {
      if (is_exact_ && (open_messages_.contains(type) || is_json_message(*type))) return out;
      MOLDAU_TRY_ASSIGN(parts, plan_message(*type, out));
    }
    parts.is_optional = true;
    apply_meta((map != nullptr ? *map : field).options().unknown_fields(), parts);
    texts_.spend(parts);
    MOLDAU_TRY(texts_.check_schema());
    MOLDAU_TRY_ASSIGN(out.shape, checked_shape(parts));
    return out;
  }

  const connect_options& options_;
  bool is_exact_;
  std::set<const pb::Descriptor*> open_messages_;
  text_budget texts_;
  walk_budget budget_{connect_types_max};
};

bool is_null_list(const pb::Message& in, const pb::FieldDescriptor& list) {
  const pb::UnknownFieldSet& unknown = in.GetReflection()->GetUnknownFields(in);
  for (int i = 0; i < unknown.field_count(); ++i) {
    const pb::UnknownField& mark = unknown.field(i);
    if (mark.number() == null_list_number && mark.type() == pb::UnknownField::TYPE_VARINT &&
        std::cmp_equal(mark.varint(), list.number())) {
      return true;
    }
  }
  return false;
}

class message_reader {
 public:
  explicit message_reader(const connect_options& options) : options_(options) {}

  result<value> read_message(const connect_plan& plan, const pb::Message& from) const {
    if (!plan.shape) return read_open_part(from);
    if (plan.shape.type() != schema_type::structure) {
      if (plan.children.empty()) return read_logical(plan, from);
      MOLDAU_TRY_ASSIGN(const value inner, read_single(plan.children[0], from, -1));
      return inner.kind() == value_kind::int32 ? integer_as(kind_of_values(plan.shape), inner.integer()) : inner;
    }
    if (plan.oneof != nullptr) return read_fields(plan, from);
    message_reader inside(options_);
    inside.type_ = from.GetDescriptor();
    inside.plan_ = &plan;
    inside.outer_ = this;
    return inside.read_fields(plan, from);
  }

 private:
  /// A recursive use of a message has the plan of the enclosing one.
  result<value> read_open_part(const pb::Message& from) const {
    for (const message_reader* each = this; each != nullptr; each = each->outer_) {
      if (each->type_ == from.GetDescriptor()) return read_message(*each->plan_, from);
    }
    return read_json_message(from);
  }

  result<value> read_fields(const connect_plan& plan, const pb::Message& from) const {
    std::vector<value> fields;
    fields.reserve(plan.children.size());
    for (const connect_plan& each : plan.children) {
      auto got = read_member(each, from);
      if (!got) return in_field(plan.shape.field_name(fields.size()), got.error());
      fields.push_back(*std::move(got));
    }
    return value::structure(plan.shape, fields);
  }

  result<value> read_member(const connect_plan& plan, const pb::Message& from) const {
    const pb::Reflection& access = *from.GetReflection();
    if (plan.oneof != nullptr) return access.HasOneof(from, plan.oneof) ? read_message(plan, from) : value();
    if (!plan.field->is_repeated()) {
      const bool is_null =
          plan.field->has_presence() && !plan.field->has_default_value() && !access.HasField(from, plan.field);
      return is_null ? value() : read_single(plan, from, -1);
    }
    if (access.FieldSize(from, plan.field) == 0 && is_null_list(from, *plan.field)) return value();
    if (plan.shape.type() == schema_type::map) return read_entries(plan, from);
    std::vector<value> items;
    for (int i = 0; i < access.FieldSize(from, plan.field); ++i) {
      MOLDAU_TRY_ASSIGN(items.emplace_back(), read_single(plan.children[0], from, i));
    }
    return value::array(items);
  }

  /// The last entry of a key counts, as Protobuf specifies.
  result<value> read_entries(const connect_plan& plan, const pb::Message& from) const {
    const pb::Reflection& access = *from.GetReflection();
    std::vector<value::entry> entries;
    std::map<std::string, std::size_t> positions;
    for (int i = 0; i < access.FieldSize(from, plan.field); ++i) {
      const pb::Message& entry = access.GetRepeatedMessage(from, plan.field, i);
      MOLDAU_TRY_ASSIGN(value key, read_single(plan.children[0], entry, -1));
      const auto [position, is_new] = positions.try_emplace(values::to_json(key), entries.size());
      if (is_new) entries.emplace_back(std::move(key), value());
      MOLDAU_TRY_ASSIGN(entries[position->second].second, plan.field->is_map()
                                                              ? read_single(plan.children[1], entry, -1)
                                                              : read_member(plan.children[1], entry));
    }
    return value::map(entries);
  }

  /// `index` is -1 for a field that isn't repeated.
  result<value> read_single(const connect_plan& plan, const pb::Message& from, int index) const {
    const pb::Reflection& access = *from.GetReflection();
    const auto get = [&](auto single, auto repeated) -> decltype(auto) {
      return index < 0 ? (access.*single)(from, plan.field) : (access.*repeated)(from, plan.field, index);
    };
    using api = pb::Reflection;
    using enum pb::FieldDescriptor::CppType;
    switch (plan.field->cpp_type()) {
      case CPPTYPE_BOOL:
        return value(get(&api::GetBool, &api::GetRepeatedBool));
      case CPPTYPE_INT32:
        return integer_as(kind_of_values(plan.shape), get(&api::GetInt32, &api::GetRepeatedInt32));
      case CPPTYPE_INT64:
        return value(std::int64_t{get(&api::GetInt64, &api::GetRepeatedInt64)});
      case CPPTYPE_UINT32:
        return value(std::int64_t{get(&api::GetUInt32, &api::GetRepeatedUInt32)});
      case CPPTYPE_UINT64: {
        const std::uint64_t number = get(&api::GetUInt64, &api::GetRepeatedUInt64);
        if (plan.shape.type() == schema_type::bytes) return connect::parse_decimal(std::to_string(number));
        if (number > INT64_MAX) return invalid_data("an unsigned number is too large for Connect's int64");
        return value(static_cast<std::int64_t>(number));
      }
      case CPPTYPE_FLOAT:
        return value(get(&api::GetFloat, &api::GetRepeatedFloat));
      case CPPTYPE_DOUBLE:
        return value(get(&api::GetDouble, &api::GetRepeatedDouble));
      case CPPTYPE_ENUM: {
        const int number = get(&api::GetEnumValue, &api::GetRepeatedEnumValue);
        const pb::EnumValueDescriptor* const known = plan.field->enum_type()->FindValueByNumber(number);
        return value(known != nullptr ? known->name() : std::to_string(number));
      }
      case CPPTYPE_STRING: {
        const std::string text = get(&api::GetString, &api::GetRepeatedString);
        if (plan.shape.type() == schema_type::bytes) return value::bytes(as_bytes(text));
        return connect::is_utf8(text) ? result<value>(text) : invalid_data("a string isn't UTF-8");
      }
      case CPPTYPE_MESSAGE:
        break;
    }
    return read_message(
        plan, index < 0 ? access.GetMessage(from, plan.field) : access.GetRepeatedMessage(from, plan.field, index));
  }

  /// `logical_kind` has checked the types of the fields.
  result<value> read_logical(const connect_plan& plan, const pb::Message& from) const {
    const pb::Reflection& access = *from.GetReflection();
    const auto field = [&](int index) { return from.GetDescriptor()->field(index); };
    const auto part = [&](int index) { return access.GetInt32(from, field(index)); };
    const value_kind kind = logical_kind(*from.GetDescriptor());
    if (kind == value_kind::decimal) {
      const std::string bytes = access.GetString(from, field(0));
      if (part(2) > 100'000 || part(2) < -100'000) return invalid_data("a decimal's scale is invalid");
      const value number = value::decimal(as_bytes(bytes.empty() ? std::string_view("\0", 1) : bytes), part(2));
      return plan.shape.parameter("scale") ? rescaled(number, plan.shape.scale()) : number;
    }
    if (kind == value_kind::date) {
      const std::chrono::year_month_day date(std::chrono::year(part(0)),
                                             std::chrono::month(static_cast<unsigned>(part(1))),
                                             std::chrono::day(static_cast<unsigned>(part(2))));
      const bool is_in_range =
          part(0) >= 1 && part(0) <= 9999 && part(1) >= 1 && part(1) <= 12 && part(2) >= 1 && part(2) <= 31;
      if (!is_in_range || !date.ok()) return invalid_data("a date is incomplete or invalid");
      return integer_as(kind, std::chrono::sys_days(date).time_since_epoch().count());
    }
    const std::int32_t nanos = part(kind == value_kind::time ? 3 : 1);
    const std::int64_t seconds = kind == value_kind::time ? (std::int64_t{part(0)} * 60 + part(1)) * 60 + part(2)
                                                          : access.GetInt64(from, field(0));
    std::int64_t ms = 0;
    if (nanos < 0 || nanos > 999'999'999 || __builtin_mul_overflow(seconds, 1000, &ms) ||
        __builtin_add_overflow(ms, nanos / 1'000'000, &ms)) {
      return invalid_data("a time is out of range");
    }
    const values::exact_time exact{.seconds = seconds, .nanoseconds = nanos};
    if (plan.shape.type() == schema_type::string) return value(values::time_text(values::logical_kind::instant, exact));
    if (kind == value_kind::time && plan.shape.type() == schema_type::int64) {
      const auto count = exact.count(9);
      return count ? result<value>(*count) : invalid_data("a time is out of range");
    }
    if (nanos % 1'000'000 != 0 && !options_.truncates_times) {
      return invalid_data("a time is finer than Connect's milliseconds; allow.time.truncation=true cuts the rest off");
    }
    return integer_as(kind, ms);
  }

  const connect_options& options_;
  /// The message whose fields it reads, and the reader of the message around that.
  const pb::Descriptor* type_ = nullptr;
  const connect_plan* plan_ = nullptr;
  const message_reader* outer_ = nullptr;
};

}  // namespace

bool is_generated_message(const pb::Descriptor& type) {
  return type.name().starts_with(default_message_name) ||
         std::ranges::any_of(read_meta(type.options().unknown_fields()),
                             [](const auto& param) { return param.first == "connect.name"; });
}

value_kind logical_kind(const pb::Descriptor& type) {
  using enum pb::FieldDescriptor::Type;
  // A schema may bring its own message of such a name.
  const auto is = [&](std::string_view name, std::initializer_list<pb::FieldDescriptor::Type> types) {
    if (type.full_name() != name || std::cmp_not_equal(type.field_count(), types.size())) return false;
    for (int i = 0; i < type.field_count(); ++i) {
      if (type.field(i)->type() != types.begin()[i] || type.field(i)->is_repeated()) return false;
    }
    return true;
  };
  if (is("confluent.type.Decimal", {TYPE_BYTES, TYPE_UINT32, TYPE_INT32})) return value_kind::decimal;
  if (is("google.type.Date", {TYPE_INT32, TYPE_INT32, TYPE_INT32})) return value_kind::date;
  if (is("google.type.TimeOfDay", {TYPE_INT32, TYPE_INT32, TYPE_INT32, TYPE_INT32})) return value_kind::time;
  if (is("google.protobuf.Timestamp", {TYPE_INT64, TYPE_INT32})) return value_kind::timestamp;
  return value_kind::structure;
}

std::string oneof_field_name(const pb::OneofDescriptor& group) {
  return group.name() + "_" + std::to_string(group.index());
}

result<connect_plan> make_connect_plan(const pb::Descriptor& type, const connect_options& options, bool is_exact) {
  if (is_json_message(type)) return too_complex_for_connect();
  connect_plan out;
  MOLDAU_TRY_ASSIGN(const schema_parts parts, message_planner(options, is_exact).plan_message(type, out));
  MOLDAU_TRY_ASSIGN(out.shape, checked_shape(parts));
  return out;
}

result<value> to_connect(const connect_plan& plan, const pb::Message& from, const connect_options& options) {
  return message_reader(options).read_message(plan, from);
}

}  // namespace moldau::schema::protobuf
