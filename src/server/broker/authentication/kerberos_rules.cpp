#include "server/broker/authentication/kerberos_rules.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "core/config/text.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::broker {
namespace {

constexpr std::string_view kerberos_rules_property = "sasl.kerberos.principal.to.local.rules";

bool take_rule_prefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

/// Removes the text up to `end`, and `end`. Kafka's syntax has no way to quote it.
std::optional<std::string_view> take_rule_part(std::string_view& text, char end) {
  const std::size_t at = text.find(end);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view part = text.substr(0, at);
  text.remove_prefix(at + 1);
  return part;
}

std::optional<std::size_t> take_rule_number(std::string_view& text) {
  std::size_t number = 0;
  const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (failed != std::errc()) return std::nullopt;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return number;
}

/// Nothing if `format` refers to a field that doesn't exist.
std::optional<std::string> fill_in_fields(std::string_view format, std::span<const std::string_view> fields) {
  std::string out;
  while (const auto literal = take_rule_part(format, '$')) {
    const auto index = take_rule_number(format);
    if (!index || *index >= fields.size()) return std::nullopt;
    out.append(*literal).append(fields[*index]);
  }
  return out.append(format);
}

/// The realm, then one or two parts. Empty for a principal that Kafka can't take apart.
std::vector<std::string_view> fields_of_principal(std::string_view principal) {
  // A backslash quotes a separator, so two different principals could get one name.
  if (principal.contains('\\')) return {};
  auto name = take_rule_part(principal, '@');
  if (!name || principal.find_first_of("/@") != std::string_view::npos) return {};
  const auto first = take_rule_part(*name, '/');
  if (name->contains('/')) return {};
  return first ? std::vector{principal, *first, *name} : std::vector{principal, *name};
}

result<std::string> checked_user_name(std::string user, char letter_case) {
  if (user.empty() || user.find_first_of("/@") != std::string::npos) {
    return fail(errc::invalid_config,
                fmt::format("{} gives a name that is empty or has a '/' or '@'", kerberos_rules_property));
  }
  if (letter_case == 0) return user;
  // Java changes other letters too, so an ACL from Apache Kafka would name another user.
  if (std::ranges::any_of(user, [](unsigned char c) { return c >= 0x80; })) {
    return fail(errc::invalid_config,
                fmt::format("/U and /L in {} work for ASCII names only", kerberos_rules_property));
  }
  if (letter_case == 'U') return config::upper_case(user);
  return values::lower_case(user);
}

}  // namespace

result<kerberos_rules::rule> kerberos_rules::parse_rule(std::string_view text) {
  if (text == "DEFAULT") return rule{.is_default = true};
  const auto malformed = fail(errc::invalid_config,
                              "write DEFAULT or RULE:[parts:format](filter)s/pattern/replacement/ with an optional g, "
                              "and /L or /U; the filter can't contain ')', and no part a comma");
  if (!take_rule_prefix(text, "RULE:[")) return malformed;
  const auto parts = take_rule_number(text);
  if (!parts || !take_rule_prefix(text, ":")) return malformed;
  const auto format = take_rule_part(text, ']');
  if (!format) return malformed;
  rule out{.parts = *parts, .format = std::string(*format)};
  // A rule for more than two parts never matches.
  if (*parts <= 2 && !fill_in_fields(*format, std::vector<std::string_view>(*parts + 1))) {
    return fail(errc::invalid_config, fmt::format("each '$' of the format needs a number from 0 to {}", *parts));
  }
  if (take_rule_prefix(text, "(")) {
    const auto filter = take_rule_part(text, ')');
    if (!filter) return malformed;
    MOLDAU_TRY_ASSIGN(out.filter, values::java_pattern::compile(*filter));
  }
  if (take_rule_prefix(text, "s/")) {
    const auto search = take_rule_part(text, '/');
    const auto replacement = take_rule_part(text, '/');
    if (!search || !replacement) return malformed;
    MOLDAU_TRY_ASSIGN(out.search, values::java_pattern::compile(*search));
    out.replacement = *replacement;
    out.replaces_all = take_rule_prefix(text, "g");
  }
  take_rule_prefix(text, "/");
  if (!text.empty() && text != "L" && text != "U") return malformed;
  if (!text.empty()) out.letter_case = text[0];
  return out;
}

result<kerberos_rules> kerberos_rules::parse(std::string_view rules) {
  kerberos_rules out;
  for (const std::string& text : config::split_list(rules)) {
    auto parsed = parse_rule(text);
    if (!parsed) {
      return fail(errc::invalid_config,
                  fmt::format("{} has the rule '{:.200}': {}", kerberos_rules_property, text, parsed.error().message));
    }
    out.rules_.push_back(*std::move(parsed));
  }
  if (!out.rules_.empty()) return out;
  return fail(errc::invalid_config, fmt::format("{} has no rule; the default is DEFAULT", kerberos_rules_property));
}

result<std::optional<std::string>> kerberos_rules::rule::apply(std::span<const std::string_view> fields) const {
  if (fields.size() - 1 != parts) return std::nullopt;
  const std::string base = fill_in_fields(format, fields).value();
  if (filter) {
    MOLDAU_TRY_ASSIGN(const bool matches, filter->matches(base));
    if (!matches) return std::nullopt;
  }
  if (!search) return base;
  MOLDAU_TRY_ASSIGN(std::string replaced,
                    replaces_all ? search->replace_all(base, replacement) : search->replace_first(base, replacement));
  return replaced;
}

result<std::string> kerberos_rules::user_of(std::string_view principal, std::string_view default_realm) const {
  const std::vector<std::string_view> fields = fields_of_principal(principal);
  if (fields.empty()) return fail(errc::invalid_config, "it is neither name@REALM nor name/host@REALM");
  for (const rule& each : rules_) {
    if (each.is_default) {
      if (fields[0] == default_realm) return checked_user_name(std::string(fields[1]), 0);
      continue;
    }
    MOLDAU_TRY_ASSIGN(auto user, each.apply(fields));
    if (user) return checked_user_name(*std::move(user), each.letter_case);
  }
  return fail(errc::invalid_config, fmt::format("no rule of {} matches it", kerberos_rules_property));
}

}  // namespace moldau::broker
