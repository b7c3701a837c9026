// The end of the libraries' precompiled header. A fifth of all groups of sources use nlohmann's JSON, and each of them
// would instantiate its parser, printer and conversions again. Nothing calls this function, so it adds no code to any
// object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace moldau::precompiled {

inline void instantiate_json(const std::string& text, std::string_view view) {
  using nlohmann::json;
  json value = json::parse(view, nullptr, false);
  value = json::parse(text);
  value = {{"a", text}, {"b", view}, {"c", std::int32_t{}}, {"d", std::int64_t{}}, {"e", std::size_t{}}};
  value = {true, 1.0, nullptr, json::array(), json::object(), std::vector{text}};
  value["a"] = value[text];
  value.push_back(value.at("a"));
  value.push_back(value.dump());
  std::ignore = value.contains("a") && value.find("a") == value.end() && value == value.value("a", text);
  std::ignore = value.value("a", "") == value.get<std::string>();
  std::ignore =
      std::tuple(value.get<std::int32_t>(), value.get<std::int64_t>(), value.get<bool>(), value.get<double>());
  for (const json& element : std::as_const(value)) std::ignore = element;
  for (const auto& member : std::as_const(value).items()) std::ignore = member.key();
}

}  // namespace moldau::precompiled
