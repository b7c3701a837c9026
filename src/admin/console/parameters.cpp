#include "admin/console/parameters.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "admin/console/json.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::console {
namespace {

std::unexpected<error> bad_parameter(std::string_view name, std::string_view why) {
  return fail(errc::invalid_argument, fmt::format("The parameter '{}' {}.", name, why));
}

result<connector_config> read_config_parameter(const json& given) {
  if (!given.is_object()) return bad_parameter("config", "must be an object");
  connector_config out;
  for (const auto& [name, value] : given.items()) {
    if (!value.is_string()) return bad_parameter("config", fmt::format("must have a string for '{}'", name));
    out[name] = value.get<std::string>();
  }
  return out;
}

}  // namespace

result<parameters> parameters::read(const http::request& request, const std::vector<std::string>& known) {
  if (request.verb != http::method::post) {
    parameters out;
    for (const auto& [name, value] : request.query) {
      if (std::ranges::count(known, name) == 0) return bad_parameter(name, "is unknown");
      if (!out.texts_.emplace(name, value).second) return bad_parameter(name, "is given twice");
    }
    return out;
  }
  if (!request.query.empty()) return bad_parameter(request.query.front().first, "belongs in the body");
  return read_object(request.body, known);
}

result<parameters> parameters::read_object(std::string_view text, const std::vector<std::string>& known) {
  parameters out;
  const json body = json::parse(text, nullptr, false);
  if (!body.is_object()) return fail(errc::invalid_argument, "The request's body must be a JSON object.");
  for (const auto& [name, value] : body.items()) {
    const bool is_list = std::ranges::count(known, name + "[]") > 0;
    if (name.ends_with("[]") || (!is_list && std::ranges::count(known, name) == 0))
      return bad_parameter(name, "is unknown");
    if (value.is_null()) continue;
    if (is_list) {
      if (!value.is_array()) return bad_parameter(name, "must be a list");
      for (const json& item : value) out.lists_[name].push_back(item.dump());
    } else if (name == "config") {
      MOLDAU_TRY_ASSIGN(out.config_, read_config_parameter(value));
    } else if (value.is_structured()) {
      return bad_parameter(name, "can't be a list or an object");
    } else {
      out.texts_[name] = value.is_string() ? value.get<std::string>() : value.dump();
    }
  }
  return out;
}

result<std::string> parameters::text(const std::string& name) const {
  if (!has(name)) return bad_parameter(name, "is missing");
  return texts_.at(name);
}

std::string parameters::text_or(const std::string& name, std::string fallback) const {
  if (has(name)) return texts_.at(name);
  return fallback;
}

result<std::int64_t> parameters::number(const std::string& name, std::int64_t least, std::int64_t most,
                                        std::optional<std::int64_t> fallback) const {
  if (fallback && !has(name)) return *fallback;
  MOLDAU_TRY_ASSIGN(const std::string digits, text(name));
  const auto value = connect::detail::parse<std::int64_t>(digits);
  if (value && *value >= least && *value <= most) return *value;
  return bad_parameter(name, fmt::format("must be a whole number from {} to {}", least, most));
}

result<std::string> parameters::choice(const std::string& name, const std::vector<std::string>& choices) const {
  std::string value = text_or(name, choices.front());
  if (std::ranges::find(choices, value) != choices.end()) return value;
  return bad_parameter(name, fmt::format("must be one of {}", fmt::join(choices, ", ")));
}

result<connector_config> parameters::config() const {
  if (!config_) return bad_parameter("config", "is missing");
  return *config_;
}

result<std::vector<std::string>> parameters::texts(const std::string& name) const {
  std::vector<std::string> out;
  if (!lists_.contains(name)) return out;
  for (const std::string& item : lists_.at(name)) {
    if (!item.starts_with('"')) return bad_parameter(name, "must be a list of strings");
    out.push_back(json::parse(item).get<std::string>());
  }
  return out;
}

result<std::vector<parameters>> parameters::rows(const std::string& name, const std::vector<std::string>& known) const {
  std::vector<parameters> out;
  if (!lists_.contains(name)) return out;
  for (const std::string& item : lists_.at(name)) {
    if (!item.starts_with('{')) return bad_parameter(name, "must be a list of objects");
    MOLDAU_TRY_ASSIGN(out.emplace_back(), read_object(item, known));
  }
  return out;
}

}  // namespace moldau::console
