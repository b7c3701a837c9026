#include "bulk_response.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace moldau::connectors::search {
namespace {

std::string text_in(const nlohmann::json& from, const char* name) {
  const auto found = from.find(name);
  return found != from.end() && found->is_string() ? found->get<std::string>() : std::string();
}

bool is_outcome(const nlohmann::json& one) {
  return one.is_object() && one.size() == 1 && one.front().contains("status") && one.front()["status"].is_number();
}

}  // namespace

result<std::vector<item_outcome>> parse_bulk_response(const std::string& body, std::size_t count) {
  const auto parsed = nlohmann::json::parse(body, nullptr, false);
  if (!parsed.is_object() || !parsed.contains("items") || !parsed["items"].is_array() ||
      parsed["items"].size() != count || !std::all_of(parsed["items"].begin(), parsed["items"].end(), is_outcome)) {
    return connect::fatal("Unexpected response to a bulk request: " + body.substr(0, 200));
  }
  std::vector<item_outcome> out;
  for (const nlohmann::json& item : parsed["items"]) {
    const nlohmann::json& about = item.front();
    out.push_back({{.status = about["status"].get<int>()}, about.contains("error"), text_in(about, "_index")});
    if (!out.back().has_error) continue;
    out.back().why.type = text_in(about["error"], "type");
    out.back().why.reason = text_in(about["error"], "reason");
  }
  return out;
}

}  // namespace moldau::connectors::search
