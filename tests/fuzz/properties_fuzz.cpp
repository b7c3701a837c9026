// What an administrator writes: any text gives a configuration or mistakes, never a crash, and every mistake has a line
// that the text has.

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/config/broker_config.hpp"
#include "core/config/topic_config.hpp"
#include "core/config/topic_rules.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto loaded = moldau::config::broker_config::load(text);
  MOLDAU_ASSERT(loaded.config.has_value() == loaded.errors.empty());
  const auto lines =
      static_cast<std::size_t>(std::ranges::count_if(text, [](char c) { return c == '\n' || c == '\r'; })) + 1;
  for (const auto& mistake : loaded.errors) MOLDAU_ASSERT(mistake.line <= lines);
  for (const auto& mistake : loaded.warnings) MOLDAU_ASSERT(mistake.line <= lines);
  if (loaded.config) {
    MOLDAU_ASSERT(!loaded.config->describe().empty());
    MOLDAU_ASSERT(!moldau::config::describe_topic(*loaded.config, {}).empty());
    const auto rules = moldau::config::topic_rules::read(*loaded.config);
    MOLDAU_ASSERT(rules.has_value());
    const auto checked = rules->check_new_topic("orders", 3, 3, {{"retention.ms", "-1"}});
    MOLDAU_ASSERT(checked || moldau::config::is_rule_violation(checked.error().code, checked.error().message));
    MOLDAU_ASSERT(rules->check_settings_change("orders", {}, {}).has_value());
  }
  return 0;
}
