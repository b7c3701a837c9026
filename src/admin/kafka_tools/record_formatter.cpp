#include "admin/kafka_tools/record_formatter.hpp"

#include <fmt/ranges.h>

#include <bit>

#include "core/config/text.hpp"
#include "core/values/java_text.hpp"

namespace moldau::kafka_tools {

result<record_formatter> record_formatter::make(const arguments& given) {
  if (const auto name = given.value("formatter"); name && !name->ends_with(".DefaultMessageFormatter")) {
    return unsupported("--formatter " + *name);
  }
  MOLDAU_TRY_ASSIGN(auto chosen, given.properties("formatter-config", "property formatter-property"));
  for (const std::string part : {"key", "value"}) {
    if (const auto name = given.value(part + "-deserializer")) chosen.emplace(part + ".deserializer", *name);
  }
  record_formatter out;
  for (const auto& [name, value] : chosen) {
    if (!out.settings_.contains(name)) return unsupported("the formatter property " + name);
    out.settings_[name] = value;
    if (!name.ends_with(".deserializer")) continue;
    out.settings_[name].clear();
    for (const std::string_view type : {"String", "Short", "Integer", "Long", "Double"}) {
      if (value == fmt::format("org.apache.kafka.common.serialization.{}Deserializer", type))
        out.settings_[name] = type;
    }
    if (out.settings_[name].empty()) return unsupported("the deserializer " + value);
  }
  return out;
}

bool record_formatter::is_on(const std::string& name) const {
  return config::equal_ignoring_case(config::trimmed(settings_.at(name)), "true");
}

result<std::string> record_formatter::deserialize(const std::string& part, std::optional<bytes_view> bytes) const {
  if (!bytes) return settings_.at("null.literal");
  const std::string& type = settings_.at(part + ".deserializer");
  if (type.empty() || type == "String") return std::string(as_text(*bytes));
  const std::size_t size = type == "Short" ? 2 : type == "Integer" ? 4 : 8;
  if (bytes->size() != size) {
    return fail(errc::malformed, fmt::format("a {} has {} bytes, but a {} has {}", part, bytes->size(), type, size));
  }
  // Big-endian, with the sign extended.
  std::uint64_t bits = std::to_integer<unsigned>(bytes->front()) < 0x80 ? 0 : ~std::uint64_t{0};
  for (const std::byte one : *bytes) bits = bits << 8U | std::to_integer<std::uint64_t>(one);
  if (type == "Double") return values::java_double(std::bit_cast<double>(bits));
  return std::to_string(std::bit_cast<std::int64_t>(bits));
}

result<std::string> record_formatter::format(partition_id partition, const record_view& record) const {
  std::vector<std::string> fields;
  if (is_on("print.timestamp")) {
    const bool is_append_time = record.timestamp_type == timestamp_type::log_append_time;
    fields.push_back(fmt::format("{}:{}", is_append_time ? "LogAppendTime" : "CreateTime", record.timestamp_ms));
  }
  if (is_on("print.partition")) fields.push_back(fmt::format("Partition:{}", partition.value()));
  if (is_on("print.offset")) fields.push_back(fmt::format("Offset:{}", record.offset.value()));
  if (is_on("print.headers")) {
    std::vector<std::string> headers;
    for (const auto& [name, value] : record.headers) {
      MOLDAU_TRY_ASSIGN(const std::string text, deserialize("headers", value));
      headers.push_back(fmt::format("{}:{}", name, text));
    }
    if (headers.empty()) headers.emplace_back("NO_HEADERS");
    fields.push_back(fmt::format("{}", fmt::join(headers, settings_.at("headers.separator"))));
  }
  if (is_on("print.key")) {
    MOLDAU_TRY_ASSIGN(fields.emplace_back(), deserialize("key", record.key));
  }
  if (is_on("print.value")) {
    MOLDAU_TRY_ASSIGN(fields.emplace_back(), deserialize("value", record.value));
  }
  if (fields.empty()) return std::string();
  return fmt::format("{}{}", fmt::join(fields, settings_.at("key.separator")), settings_.at("line.separator"));
}

}  // namespace moldau::kafka_tools
