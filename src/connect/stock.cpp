#include "connect/stock.hpp"

#include <algorithm>

#include "connect/converters/auto_converter.hpp"
#include "connect/converters/checked_settings.hpp"
#include "connect/converters/json_converter.hpp"
#include "connect/converters/registry_converter.hpp"
#include "connect/converters/simple_converters.hpp"
#include "connect/transforms/fields.hpp"
#include "connect/transforms/records.hpp"
#include "connect/transforms/sql_transform.hpp"
#include "connect/transforms/values.hpp"

namespace moldau::connect {
namespace {

constexpr std::string_view json_class = "org.apache.kafka.connect.json.JsonConverter";
constexpr std::string_view string_class = "org.apache.kafka.connect.storage.StringConverter";

/// Trims the values as Kafka does, and refuses those that a transform or predicate wouldn't honour.
result<settings> prepare_settings(const config_definition& keys, const settings& given) {
  properties trimmed = given.all();
  for (auto& [name, text] : trimmed) text = std::string(detail::trim(text));
  settings out(keys, std::move(trimmed));
  MOLDAU_TRY(check_settings(keys, out));
  // Ignoring it would leave a nested field unmasked or unconverted.
  constexpr std::string_view syntax = "field.syntax.version";
  if (detail::equals_without_case(out.text(syntax), "V2") && std::ranges::count(keys, syntax, &config_key::name) == 0) {
    return fail(errc::invalid_argument, "field.syntax.version=V2 is supported by ExtractField only");
  }
  return out;
}

template <typename Type>
class checked_transform final : public Type {
 public:
  result<void> configure(const settings& given) override {
    MOLDAU_TRY_ASSIGN(const settings prepared, prepare_settings(Type::definition(), given));
    return Type::configure(prepared);
  }
};

/// Debezium's converter for outbox payloads: writes bytes unchanged, and other values, such as heartbeats, with a
/// delegate.
class binary_data_converter final : public lending_converter {
 public:
  static config_definition definition() {
    config_definition out = {{.name = std::string(delegate_key),
                              .doc = "The converter for values that aren't bytes.",
                              .choices = {std::string(json_class), std::string(string_class)}}};
    for (const config_definition& keys : {json_converter::definition(), string_converter::definition()}) {
      for (config_key key : keys) {
        key.name.insert(0, delegate_prefix);
        out.push_back(std::move(key));
      }
    }
    return out;
  }

  result<void> configure(const settings& with, bool is_key) override {
    MOLDAU_TRY(check_settings(definition(), with));
    const std::string_view name = detail::trim(with.text(delegate_key));
    if (name == json_class) delegate_ = std::make_unique<json_converter>();
    if (name == string_class) delegate_ = std::make_unique<string_converter>();
    if (!delegate_) return {};
    properties own;
    for (const auto& [key, text] : with.all()) {
      if (key.starts_with(delegate_prefix)) own.emplace(key.substr(delegate_prefix.size()), text);
    }
    return delegate_->configure(settings({}, std::move(own)), is_key);
  }

  result<std::optional<bytes_view>> lend(const schema& type, const value& in) override {
    if (in.is_null()) return std::nullopt;
    if (in.kind() == value_kind::bytes) return in.bytes();
    if (delegate_) return delegate_->lend(type, in);
    return bad_data("BinaryDataConverter takes bytes only. For other values, set delegate.converter.type");
  }

  result<typed_value> from_bytes(std::string_view topic, std::optional<bytes_view> in) override {
    return bytes_converter().from_bytes(topic, in);
  }

 private:
  static constexpr std::string_view delegate_key = "delegate.converter.type";
  static constexpr std::string_view delegate_prefix = "delegate.converter.type.";

  std::unique_ptr<lending_converter> delegate_;
};

template <typename Type>
void add_stock(std::vector<plugin>& to, std::string_view name) {
  to.push_back(stock_plugin<checked_transform<Type>>("org.apache.kafka.connect.transforms." + std::string(name)));
}
/// One class for keys, one for values.
template <typename Type>
void add_pair(std::vector<plugin>& to, std::string_view name) {
  add_stock<of_key<Type>>(to, std::string(name) + "$Key");
  add_stock<Type>(to, std::string(name) + "$Value");
}

void add_transforms(std::vector<plugin>& to) {
  add_pair<cast>(to, "Cast");
  add_stock<drop_headers>(to, "DropHeaders");
  add_pair<extract_field>(to, "ExtractField");
  add_stock<filter>(to, "Filter");
  add_pair<flatten>(to, "Flatten");
  add_pair<header_from>(to, "HeaderFrom");
  add_pair<hoist_field>(to, "HoistField");
  add_pair<insert_field>(to, "InsertField");
  add_stock<insert_header>(to, "InsertHeader");
  add_pair<mask_field>(to, "MaskField");
  add_stock<regex_router>(to, "RegexRouter");
  add_pair<replace_field>(to, "ReplaceField");
  add_pair<set_schema_metadata>(to, "SetSchemaMetadata");
  add_pair<timestamp_converter>(to, "TimestampConverter");
  add_stock<timestamp_router>(to, "TimestampRouter");
  add_stock<value_to_key>(to, "ValueToKey");
  to.push_back(stock_plugin<sql_transform>("moldau.connect.transforms.Sql"));
  add_stock<has_header_key>(to, "predicates.HasHeaderKey");
  add_stock<record_is_tombstone>(to, "predicates.RecordIsTombstone");
  add_stock<topic_name_matches>(to, "predicates.TopicNameMatches");
}

}  // namespace

std::vector<plugin> stock_plugins() {
  std::vector<plugin> out;
  out.push_back(stock_plugin<json_converter>(std::string(json_class)));
  out.push_back(stock_plugin<string_converter>(std::string(string_class)));
  out.push_back(stock_plugin<bytes_converter>("org.apache.kafka.connect.converters.ByteArrayConverter"));
  const auto add_number = [&]<value_kind Kind>(std::integral_constant<value_kind, Kind>, std::string_view name) {
    out.push_back(stock_plugin<number_converter<Kind>>("org.apache.kafka.connect.converters." + std::string(name)));
  };
  add_number(std::integral_constant<value_kind, value_kind::boolean>(), "BooleanConverter");
  add_number(std::integral_constant<value_kind, value_kind::int16>(), "ShortConverter");
  add_number(std::integral_constant<value_kind, value_kind::int32>(), "IntegerConverter");
  add_number(std::integral_constant<value_kind, value_kind::int64>(), "LongConverter");
  add_number(std::integral_constant<value_kind, value_kind::float32>(), "FloatConverter");
  add_number(std::integral_constant<value_kind, value_kind::float64>(), "DoubleConverter");
  out.push_back(stock_plugin<header_converter>("org.apache.kafka.connect.storage.SimpleHeaderConverter"));
  out.back().is_for_records = false;
  using moldau::schema::format;
  out.push_back(stock_plugin<registry_converter_of<format::avro>>("io.confluent.connect.avro.AvroConverter"));
  out.push_back(stock_plugin<registry_converter_of<format::json>>("io.confluent.connect.json.JsonSchemaConverter"));
  out.push_back(
      stock_plugin<registry_converter_of<format::protobuf>>("io.confluent.connect.protobuf.ProtobufConverter"));
  out.push_back(stock_plugin<binary_data_converter>("io.debezium.converters.BinaryDataConverter"));
  out.back().aliases = {"io.debezium.converters.ByteBufferConverter"};
  out.push_back(stock_plugin<auto_converter>(std::string(auto_converter::class_name)));
  add_transforms(out);
  return out;
}

}  // namespace moldau::connect
