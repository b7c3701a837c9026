#include "admin/kafka_tools/arguments.hpp"

#include <fmt/ranges.h>

#include <algorithm>

#include "admin/cli/io/io.hpp"
#include "core/config/property_parser.hpp"

namespace moldau::kafka_tools {
namespace {

bool is_listed(std::string_view names, std::string_view name) {
  return std::ranges::count(split(names, " "), name) != 0;
}

result<std::string> full_option_name(const std::string& written, const option_names& known) {
  static const property_map letters{{"b", "bootstrap-server"},    {"c", "config"},
                                    {"g", "ignore-formatted"},    {"h", "help"},
                                    {"I", "initial-controllers"}, {"N", "no-initial-controllers"},
                                    {"r", "release-version"},     {"S", "add-scram"},
                                    {"s", "standalone"},          {"t", "cluster-id"}};
  std::vector<std::string> all =
      split(fmt::format("help version {} {} {} {}", known.flags, known.single, known.repeated, known.optional), " ");
  const auto letter = letters.find(written);
  const std::string& name = letter == letters.end() ? written : letter->second;
  if (!name.empty() && std::ranges::count(all, name) != 0) return name;
  std::erase_if(all, [&](const std::string& one) { return written.size() < 2 || !one.starts_with(written); });
  if (all.empty()) return unsupported("--" + written);
  if (all.size() > 1) return usage_error(fmt::format("--{} is ambiguous: --{}", written, fmt::join(all, ", --")));
  return all.front();
}

}  // namespace

std::unexpected<error> usage_error(std::string message) {
  return fail(errc::invalid_argument, std::move(message));
}

std::unexpected<error> unsupported(std::string_view subject) {
  return fail(
      errc::unsupported_version,
      fmt::format("moldau's version of this tool doesn't support {}. See --help, or run Kafka's own tool.", subject));
}

std::vector<std::string> split(std::string_view text, std::string_view separator) {
  std::vector<std::string> out;
  if (text.empty()) return out;
  for (auto at = text.find(separator); at != std::string_view::npos; at = text.find(separator)) {
    out.emplace_back(text.substr(0, at));
    text.remove_prefix(at + separator.size());
  }
  out.emplace_back(text);
  return out;
}

result<arguments> arguments::parse(std::span<const char* const> words, const option_names& known) {
  arguments out;
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::string_view word = words[i];
    if (!word.starts_with('-')) {
      if (is_listed(known.commands, word)) {
        out.entries_.emplace_back(word, "");
        continue;
      }
      if (i == 0) return unsupported(fmt::format("the command '{}'", word));
      // The word may be a part of an unquoted password.
      return usage_error(fmt::format("argument {} belongs to no option", i + 1));
    }
    word.remove_prefix(word.starts_with("--") ? 2 : 1);
    const std::size_t equals = word.find('=');
    MOLDAU_TRY_ASSIGN(const std::string name, full_option_name(std::string(word.substr(0, equals)), known));
    const bool needs_value = is_listed(known.single, name) || is_listed(known.repeated, name);
    const bool takes_value = needs_value || is_listed(known.optional, name);
    if (takes_value && !is_listed(known.repeated, name) && out.has(name)) return unsupported("--" + name + " twice");
    std::string value;
    if (equals != std::string_view::npos) {
      if (!takes_value) return usage_error(fmt::format("--{} takes no value", name));
      value = word.substr(equals + 1);
    } else if (i + 1 < words.size() && (needs_value || (takes_value && words[i + 1][0] != '-'))) {
      value = words[++i];
    } else if (needs_value) {
      return usage_error(fmt::format("--{} needs a value", name));
    }
    out.entries_.emplace_back(name, std::move(value));
  }
  return out;
}

std::optional<std::string> arguments::value(std::string_view names) const {
  const auto all = values(names);
  return all.empty() ? std::nullopt : std::optional(all.back());
}

std::vector<std::string> arguments::values(std::string_view names) const {
  std::vector<std::string> out;
  for (const auto& [name, text] : entries_) {
    if (is_listed(names, name)) out.push_back(text);
  }
  return out;
}

result<std::string> arguments::required(std::string_view name) const {
  if (auto text = value(name)) return *std::move(text);
  return usage_error(fmt::format("Missing required argument \"[{}]\"", name));
}

result<property_map> arguments::properties(std::string_view file_options, std::string_view pair_options) const {
  property_map out;
  if (const auto path = value(file_options)) {
    MOLDAU_TRY_ASSIGN(const std::string text, cli::io::read_file(*path));
    const config::parsed_properties parsed = config::parse_properties(text);
    if (!parsed.mistakes.empty()) return usage_error(config::to_text(parsed.mistakes, *path));
    for (const config::property_line& line : parsed.properties) out[line.key] = line.value;
  }
  for (const std::string& pair : values(pair_options)) {
    const std::size_t at = pair.find('=');
    if (at == std::string::npos || at == 0) return usage_error("properties must be written name=value");
    out[pair.substr(0, at)] = pair.substr(at + 1);
  }
  return out;
}

arguments arguments::without(std::string_view name) const {
  arguments out = *this;
  std::erase_if(out.entries_, [name](const entry& one) { return one.first == name; });
  return out;
}

result<std::string> arguments::one_of(std::string_view names) const {
  std::vector<std::string> given = split(names, " ");
  std::erase_if(given, [&](const std::string& name) { return !has(name); });
  if (given.size() == 1) return given.front();
  return usage_error(fmt::format("give exactly one of these: {}", fmt::join(split(names, " "), ", ")));
}

result<void> arguments::forbid(std::string_view names, std::string_view action) const {
  for (const std::string& name : split(names, " ")) {
    if (has(name)) return usage_error(fmt::format("--{} can't be used with --{}", name, action));
  }
  return {};
}

}  // namespace moldau::kafka_tools
