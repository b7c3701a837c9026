#include "server/broker/authentication/principal_mapper.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/text.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::broker {
namespace {

/// Removes the text up to the next slash that no backslash quotes, and that slash.
std::optional<std::string_view> take_until_slash(std::string_view& text) {
  for (std::size_t i = 0; i < text.size(); i += text[i] == '\\' ? 2 : 1) {
    if (text[i] != '/') continue;
    const std::string_view part = text.substr(0, i);
    text.remove_prefix(i + 1);
    return part;
  }
  return std::nullopt;
}

std::unexpected<error> bad_mapping_rule(std::string_view why) {
  return fail(errc::invalid_config, fmt::format("ssl.principal.mapping.rules: {}", why));
}

}  // namespace

result<principal_mapper::rule> principal_mapper::take_rule(std::string_view& text) {
  if (text.starts_with("DEFAULT")) {
    text.remove_prefix(7);
    return rule{};
  }
  constexpr std::string_view forms = "each rule must be DEFAULT or RULE:pattern/replacement/ with an optional L or U";
  if (!text.starts_with("RULE:")) return bad_mapping_rule(forms);
  text.remove_prefix(5);
  const auto pattern = take_until_slash(text);
  const auto replacement = take_until_slash(text);
  if (!pattern || !replacement) return bad_mapping_rule(forms);
  auto compiled = values::java_pattern::compile(*pattern);
  if (!compiled) return bad_mapping_rule(compiled.error().message);
  rule out{.pattern = *std::move(compiled), .replacement = std::string(*replacement)};
  if (text.starts_with('L') || text.starts_with('U')) {
    out.letter_case = text[0];
    text.remove_prefix(1);
  }
  return out;
}

result<principal_mapper> principal_mapper::parse(std::string_view rules) {
  principal_mapper out;
  for (rules = config::trimmed(rules); !rules.empty(); rules = config::trimmed(rules.substr(1))) {
    MOLDAU_TRY_ASSIGN(out.rules_.emplace_back(), take_rule(rules));
    rules = config::trimmed(rules);
    if (rules.empty()) break;
    if (rules[0] != ',') return bad_mapping_rule(fmt::format("expected a comma before '{}'", rules));
  }
  if (out.rules_.empty()) return bad_mapping_rule("there is no rule; the default is DEFAULT");
  return out;
}

result<std::string> principal_mapper::user_of(std::string_view subject) const {
  for (const rule& each : rules_) {
    if (!each.pattern) return std::string(subject);
    MOLDAU_TRY_ASSIGN(const bool matches, each.pattern->matches(subject));
    if (!matches) continue;
    MOLDAU_TRY_ASSIGN(std::string user, each.pattern->replace_first(subject, each.replacement));
    // Java changes other letters too, so an ACL from Apache Kafka, a denial too, would name another user.
    const bool changes_case = each.letter_case == 'U' || each.letter_case == 'L';
    if (changes_case && std::ranges::any_of(user, [](unsigned char c) { return c >= 0x80; })) {
      return fail(errc::invalid_config, "/U and /L in ssl.principal.mapping.rules work for ASCII names only");
    }
    if (each.letter_case == 'U') return config::upper_case(user);
    if (each.letter_case == 'L') return values::lower_case(user);
    return user;
  }
  return fail(errc::invalid_config, "no rule of ssl.principal.mapping.rules matches it");
}

}  // namespace moldau::broker
