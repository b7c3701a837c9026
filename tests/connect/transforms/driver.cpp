// Runs cases through moldau's transforms, one JSON line in and one out. Driver.java does the same with Kafka's.

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include "connect/converters/json_converter.hpp"
#include "connect/data/guess.hpp"
#include "connect/stock.hpp"
#include "core/values/json.hpp"

namespace moldau::connect {
namespace {

result<std::optional<record>> apply_class(const value& request, record in) {
  static const std::vector<plugin> stock = stock_plugins();
  const std::string name = "org.apache.kafka.connect.transforms." + std::string(request["type"].text());
  const auto found = std::ranges::find(stock, name, &plugin::class_name);
  if (found == stock.end()) return fatal("there is no class " + name);
  properties given;
  const value& config = request["config"];
  for (std::size_t i = 0; i < config.map_size(); ++i)
    given.emplace(config.map_key(i).text(), config.map_value(i).text());
  // Kafka's defaults. With typed values, more records are refused, and times keep more digits.
  given.insert({{"moldau.typed.values", "false"}, {"replace.null.with.default", "true"}});
  const settings with(found->definition(), given);
  if (found->kind == abi::plugin_kind::predicate) {
    const auto made = found->make_predicate();
    MOLDAU_TRY(made->configure(with));
    MOLDAU_TRY_ASSIGN(const bool holds, made->test(in));
    return holds ? std::optional(std::move(in)) : std::nullopt;
  }
  const auto made = found->make_transform();
  MOLDAU_TRY(made->configure(with));
  return made->apply(std::move(in));
}

result<value> run_case(const value& request) {
  json_converter json;
  const properties exact = {{"decimal.format", "NUMERIC"}, {"replace.null.with.default", "false"}};
  MOLDAU_TRY(json.configure(settings(json_converter::definition(), exact), false));
  MOLDAU_TRY_ASSIGN(const typed_value part, json.from_bytes("", request["data"].bytes()));
  record in{.topic = std::string(request["topic"].text()),
            .partition = 3,
            .timestamp_ms = request["timestamp"].integer(),
            .headers = {{"a", schema::string(), "first"}, {"b", schema::string(), "second"}},
            .offset = 42};
  const bool is_key = request["type"].text().ends_with("$Key");
  (is_key ? in.key_schema : in.value_schema) = part.schema;
  (is_key ? in.key : in.value) = part.value;

  MOLDAU_TRY_ASSIGN(const std::optional<record> out, apply_class(request, std::move(in)));
  if (!out) return value::map({{"dropped", true}});
  const auto written = [&](const schema& type, const value& content) -> result<value> {
    if (!type && content.kind() >= value_kind::date) return value('"' + plain_text(content) + '"');
    MOLDAU_TRY_ASSIGN(const auto bytes, json.lend(type, content));
    return value(bytes ? as_text(*bytes) : "null");
  };
  MOLDAU_TRY_ASSIGN(const value key, written(out->key_schema, out->key));
  MOLDAU_TRY_ASSIGN(const value content, written(out->value_schema, out->value));
  std::vector<value> headers;
  for (const header& one : out->headers) {
    headers.push_back(value::array({one.name, one.value.is_null() ? value() : value(plain_text(one.value))}));
  }
  return value::map({{"topic", out->topic}, {"key", key}, {"value", content}, {"headers", value::array(headers)}});
}

}  // namespace
}  // namespace moldau::connect

int main() {
  using moldau::connect::value;
  for (std::string line; std::getline(std::cin, line);) {
    const auto response = moldau::connect::run_case(moldau::values::parse_json(line).value());
    std::cout << moldau::values::to_json(response ? *response : value::map({{"error", response.error().message}}))
              << '\n';
  }
}
