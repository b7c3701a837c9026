// The properties of a materialized view. The worker runs the view itself, in a process (src/connect/views).
#include "moldau/connect/plugin.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace moldau::connectors::view {
namespace {

using connect::config_type;

std::string check_view_name(std::string_view name) {
  const bool is_valid = std::ranges::all_of(name, [](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') || one == '.' ||
           one == '_' || one == '-';
  });
  if (is_valid && !name.empty() && name.size() <= 200 && name != "." && name != "..") return {};
  return "A view's name has 1 to 200 letters, digits, '.', '_' and '-'";
}

connect::config_key limit_key(const char* name, const char* fallback, const char* doc, double least = 1) {
  return {.name = name, .type = config_type::int64, .default_value = fallback, .doc = doc, .least = least};
}

class view_task final : public connect::source_task {
 public:
  static connect::config_definition definition() {
    return {
        {.name = "view.name",
         .is_required = true,
         .importance = connect::importance::high,
         .doc = "The view's name, which is also its topic's.",
         .check = check_view_name},
        {.name = "view.query",
         .is_required = true,
         .importance = connect::importance::high,
         .doc = "The SELECT, as for moldau sql. A change rebuilds the view.",
         .width = connect::width::wide},
        {.name = "view.time.zone", .default_value = "UTC", .doc = "The query's time zone."},
        {.name = "view.key.type", .default_value = "auto", .doc = "As --key-type of moldau sql."},
        {.name = "view.value.type", .default_value = "auto", .doc = "As --value-type of moldau sql."},
        {.name = "view.sample.all",
         .type = config_type::boolean,
         .default_value = "false",
         .doc = "Whether the inputs' columns are inferred from all records instead of a sample."},
        limit_key("view.revision", "0", "Raising it rebuilds the view with the same query.", 0),
        limit_key("view.state.max.bytes", "10737418240", "The view stops if its state takes more disk space."),
        limit_key("view.cache.bytes", "268435456", "The memory for cached state.", 4 << 20),
        limit_key("view.step.max.rows", "2000000", "The view stops if one record makes an operator give more rows."),
        limit_key("view.group.max.rows", "1000000", "The view stops if a group that it recomputes has more rows."),
        {.name = "errors.deadletterqueue.topic.name",
         .default_value = "",
         .doc = "A topic for bad records, which the view then skips. It is created if missing."},
        {.name = "schema.registry.url",
         .default_value = "",
         .doc = "The inputs' schema registry; by default the worker's value.converter.schema.registry.url."},
        {.name = "basic.auth.credentials.source", .doc = "URL or USER_INFO, for the registry."},
        {.name = "basic.auth.user.info", .type = config_type::password, .doc = "name:password for the registry."}};
  }

  static std::vector<connect::config_mistake> check(const connect::settings& with) {
    std::vector<connect::config_mistake> out;
    for (const auto& [name, text] : with.all()) {
      if (text.empty()) continue;
      if (name == "transforms" || name.ends_with(".converter"))
        out.push_back({name, "A view writes its query's rows as JSON, so it has no transforms or converters"});
      if (name.starts_with("topic.creation."))
        out.push_back({name, "A view creates its topics with the brokers' defaults; alter them afterwards"});
    }
    return out;
  }

  static bool supports_exactly_once(const connect::settings&) { return true; }

  result<void> start(const connect::settings&, connect::source_context&) override {
    return connect::fatal("a view has no preview; 'moldau sql --follow' shows its query's rows");
  }
  result<std::vector<connect::record>> poll() override { return {}; }
};

}  // namespace
}  // namespace moldau::connectors::view

MOLDAU_CONNECT_LIBRARY(moldau::connect::library().source<moldau::connectors::view::view_task>(
    {.class_name = "moldau.connect.MaterializedView", .version = "1.0"}))
