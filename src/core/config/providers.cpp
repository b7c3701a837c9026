#include "core/config/providers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/property_parser.hpp"
#include "core/config/text.hpp"
#include "core/values/java_pattern.hpp"

namespace moldau::config {

/// `${provider:path:key}`, its path empty in `${provider:key}`.
struct config_providers::reference {
  /// With its `${` and `}`.
  std::string_view whole;
  std::string_view provider;
  std::string_view path;
  std::string_view key;
};

namespace {

constexpr std::string_view own_prefix = "config.providers";
constexpr std::string_view package = "org.apache.kafka.common.config.provider.";

/// The first `${a:...}` in `text` from `at` on, by Kafka's pattern: it ends at the first `}`, and needs a colon.
std::optional<std::string_view> next_reference(std::string_view text, std::size_t at) {
  for (;;) {
    const std::size_t from = text.find("${", at);
    if (from == std::string_view::npos) return std::nullopt;
    const std::size_t to = text.find('}', from);
    if (to == std::string_view::npos) return std::nullopt;
    const std::string_view whole = text.substr(from, to + 1 - from);
    if (whole.find(':') != std::string_view::npos) return whole;
    at = to + 1;
  }
}

/// The parts of an absolute path, "." and ".." worked out: a prefix of parts is a folder above.
std::vector<std::string> parts_of(std::string_view path) {
  std::vector<std::string> out;
  while (!path.empty()) {
    const std::size_t slash = path.find('/');
    const std::string_view part = path.substr(0, slash);
    if (part == "..") {
      if (!out.empty()) out.pop_back();
    } else if (!part.empty() && part != ".") {
      out.emplace_back(part);
    }
    if (slash == std::string_view::npos) break;
    path.remove_prefix(slash + 1);
  }
  return out;
}

bool is_within(std::string_view path, std::string_view folder) {
  const auto above = parts_of(folder);
  const auto parts = parts_of(path);
  return path.starts_with('/') && std::ranges::mismatch(above, parts).in1 == above.end();
}

std::optional<std::string> text_of(const config_providers::settings& from, const std::string& name) {
  const auto at = from.find(name);
  return at == from.end() ? std::nullopt : std::optional(at->second);
}

}  // namespace

bool config_providers::has_reference(std::string_view text) {
  return next_reference(text, 0).has_value();
}

bool config_providers::is_own_property(std::string_view name) {
  return name.starts_with(own_prefix) && (name.size() == own_prefix.size() || name[own_prefix.size()] == '.');
}

result<config_providers::provider> config_providers::read_provider(const settings& properties,
                                                                   const std::string& name) {
  const std::string prefix = fmt::format("{}.{}", own_prefix, name);
  const auto class_name = text_of(properties, prefix + ".class");
  if (!class_name) {
    return fail(errc::invalid_config,
                fmt::format("config.providers names {0}, but {1}.class is missing. Set it to {2}EnvVarConfigProvider, "
                            "{2}FileConfigProvider or {2}DirectoryConfigProvider.",
                            name, prefix, package));
  }
  std::string_view short_name = trimmed(*class_name);
  if (short_name.starts_with(package)) short_name.remove_prefix(package.size());
  provider out;
  if (short_name == "EnvVarConfigProvider") {
    out.allowed_names = text_of(properties, prefix + ".param.allowlist.pattern");
    if (out.allowed_names && !values::java_pattern::compile(*out.allowed_names)) {
      return fail(errc::invalid_config, fmt::format("{}.param.allowlist.pattern: '{}' isn't a regular expression.",
                                                    prefix, *out.allowed_names));
    }
    return out;
  }
  if (short_name != "FileConfigProvider" && short_name != "DirectoryConfigProvider") {
    return fail(errc::invalid_config,
                fmt::format("{}.class: moldau doesn't run Java classes such as {}. It has EnvVarConfigProvider, "
                            "FileConfigProvider and DirectoryConfigProvider of {}.",
                            prefix, *class_name, package.substr(0, package.size() - 1)));
  }
  out.what = short_name == "FileConfigProvider" ? kind::file : kind::directory;
  if (const auto allowed = text_of(properties, prefix + ".param.allowed.paths");
      allowed && !trimmed(*allowed).empty()) {
    out.allowed_paths = split_list(*allowed);
    for (const std::string& path : *out.allowed_paths) {
      if (path.starts_with('/')) continue;
      return fail(errc::invalid_config, fmt::format("{}.param.allowed.paths: {} isn't absolute.", prefix, path));
    }
  }
  return out;
}

result<config_providers> config_providers::make(const settings& properties, provider_sources sources) {
  config_providers out;
  out.sources_ = std::move(sources);
  const auto names = text_of(properties, std::string(own_prefix));
  if (!names) return out;
  for (const std::string& name : split_list(*names)) {
    MOLDAU_TRY_ASSIGN(out.providers_[name], read_provider(properties, name));
  }
  return out;
}

result<std::string> config_providers::resolve(std::string_view text, missing what) const {
  std::string out;
  std::size_t at = 0;
  while (const auto whole = next_reference(text, at)) {
    const auto from = static_cast<std::size_t>(whole->data() - text.data());
    out += text.substr(at, from - at);
    at = from + whole->size();
    // The provider ends at the first colon, and the path at the next: keys may have colons.
    std::string_view inner = whole->substr(2, whole->size() - 3);
    reference wanted{.whole = *whole, .provider = inner.substr(0, inner.find(':')), .path = {}, .key = {}};
    inner.remove_prefix(wanted.provider.size() + 1);
    if (const std::size_t colon = inner.find(':'); colon != std::string_view::npos) {
      wanted.path = inner.substr(0, colon);
      inner.remove_prefix(colon + 1);
    }
    wanted.key = inner;
    MOLDAU_TRY_ASSIGN(found value, look_up(wanted));
    if (!value.value && what == missing::fails) {
      return fail(errc::invalid_config, fmt::format("{} can't be resolved: {}.", *whole, value.reason));
    }
    out += value.value.value_or(std::string(*whole));
  }
  out += text.substr(at);
  return out;
}

result<config_providers::found> config_providers::look_up(const reference& wanted) const {
  const auto from = providers_.find(wanted.provider);
  if (from == providers_.end()) {
    return found{.value = {}, .reason = fmt::format("config.providers doesn't name a provider {}", wanted.provider)};
  }
  if (from->second.what == kind::environment) return look_up_variable(from->second, wanted);
  return look_up_file(from->second, wanted);
}

result<config_providers::found> config_providers::look_up_variable(const provider& from,
                                                                   const reference& wanted) const {
  const std::string name(wanted.key);
  if (!wanted.path.empty()) {
    return fail(errc::invalid_config, fmt::format("{} can't be resolved: write ${{{}:{}}}, since environment variables "
                                                  "have no path.",
                                                  wanted.whole, wanted.provider, wanted.key));
  }
  const auto allows = [&](const std::string& text) {
    const auto pattern = values::java_pattern::compile(text);
    return pattern && pattern->matches(name).value_or(false);
  };
  if (from.allowed_names && !allows(*from.allowed_names)) {
    return found{.value = {}, .reason = fmt::format("allowlist.pattern doesn't allow the variable {}", name)};
  }
  auto value = sources_.environment ? sources_.environment(name) : std::nullopt;
  return found{.value = std::move(value), .reason = fmt::format("the environment variable {} isn't set", name)};
}

result<config_providers::found> config_providers::look_up_file(const provider& from, const reference& wanted) const {
  if (wanted.path.empty()) return found{.value = {}, .reason = "it names no path"};
  const auto allows = [&](const std::string& folder) { return is_within(wanted.path, folder); };
  if (from.allowed_paths && std::ranges::none_of(*from.allowed_paths, allows)) {
    return found{.value = {}, .reason = fmt::format("allowed.paths doesn't allow {}", wanted.path)};
  }
  std::string path(wanted.path);
  if (from.what == kind::directory) {
    if (wanted.key.empty() || wanted.key == "." || wanted.key == ".." || wanted.key.find('/') != wanted.key.npos) {
      return found{.value = {}, .reason = fmt::format("'{}' isn't the name of a file", wanted.key)};
    }
    path += fmt::format("/{}", wanted.key);
  }
  auto content = sources_.read_file ? sources_.read_file(path) : fail(errc::not_found, path + ": no files here");
  if (!content) {
    // A folder without that file is a folder without that key.
    if (from.what == kind::directory && content.error().code == errc::not_found) {
      return found{.value = {}, .reason = std::move(content.error().message)};
    }
    return fail(content.error().code, fmt::format("{} can't be resolved: {}.", wanted.whole, content.error().message));
  }
  if (from.what == kind::directory) return found{.value = *std::move(content), .reason = {}};
  found out{.value = {}, .reason = fmt::format("{} has no property {}", path, wanted.key)};
  for (property_line& line : parse_properties(*content).properties) {
    if (line.key == wanted.key) out.value = std::move(line.value);
  }
  return out;
}

}  // namespace moldau::config
