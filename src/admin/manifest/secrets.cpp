#include "admin/manifest/secrets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "connect/references.hpp"
#include "connect/url_secrets.hpp"
#include "core/config/text.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::manifest {
namespace {

struct secret_finder {
  config::provider_sources sources;
  std::string folder;
  secret_values of_files;
  /// Names that differ only in case or punctuation must not get one password.
  std::map<std::string, secret_reference> used_variables = {};

  result<std::string> operator()(const secret_reference& wanted) {
    MOLDAU_TRY_ASSIGN(std::string value, find(wanted));
    if (!value.empty() && connect::is_utf8(value)) return value;
    return fail(errc::invalid_argument, fmt::format("the secret {}/{} {}", wanted.name, wanted.key,
                                                    value.empty() ? "is empty" : "isn't UTF-8"));
  }

  result<std::string> find(const secret_reference& wanted) {
    if (wanted.name == ".." || wanted.name.contains('\0') || wanted.name.contains('/') || wanted.key.contains('/'))
      return fail(errc::invalid_argument, "a secret's name and key can't be paths");
    std::string variable = config::upper_case(fmt::format("MOLDAU_SECRET_{}_{}", wanted.name, wanted.key));
    std::ranges::replace_if(variable, [](unsigned char letter) { return std::isalnum(letter) == 0; }, '_');
    if (const auto value = sources.environment(variable)) {
      if (used_variables.try_emplace(variable, wanted).first->second == wanted) return *value;
      return fail(errc::invalid_argument,
                  fmt::format("{} stands for two secrets; rename one, or use --secrets", variable));
    }
    if (!folder.empty()) {
      auto text = sources.read_file(fmt::format("{}/{}/{}", folder, wanted.name, wanted.key));
      if (text && text->starts_with("\xEF\xBB\xBF")) text->erase(0, 3);
      while (text && (text->ends_with('\n') || text->ends_with('\r'))) text->pop_back();
      if (text || text.error().code != errc::not_found) return text;
    }
    if (of_files.contains(wanted)) return of_files.at(wanted);
    return fail(errc::not_found,
                fmt::format("a secret is missing: set {}, or put it in the file {}/{} below the folder of --secrets",
                            variable, wanted.name, wanted.key));
  }
};

}  // namespace

secret_lookup make_secret_lookup(config::provider_sources sources, std::string folder, secret_values of_files) {
  return secret_finder{std::move(sources), std::move(folder), std::move(of_files)};
}

result<std::string> resolve_secrets(std::string_view text, const secret_lookup& find) {
  std::string out;
  for (auto at = text.find(secret_prefix); at != std::string_view::npos; at = text.find(secret_prefix)) {
    out += text.substr(0, at);
    text.remove_prefix(at + secret_prefix.size());
    const std::size_t colon = text.find(':');
    const std::size_t end = text.find('}');
    if (end == std::string_view::npos || colon > end)
      return fail(errc::invalid_argument, "write a reference as ${secrets:name:key}");
    std::string_view name = text.substr(0, colon);
    if (name.contains('/')) name.remove_prefix(name.find('/') + 1);
    const secret_reference wanted{std::string(name), std::string(text.substr(colon + 1, end - colon - 1))};
    MOLDAU_TRY_ASSIGN(const std::string value, find(wanted));
    out += value;
    text.remove_prefix(end + 1);
  }
  return out.append(text);
}

bool hides_written_text(std::string_view written, std::string_view shown) {
  return shown.contains(connect::hidden) &&
         (!written.contains(secret_prefix) || (shown == connect::hidden && !connect::is_reference(written)));
}

std::string masks_to_references(std::string text, std::string_view connector_name, std::string_view setting) {
  const bool is_whole = text == connect::hidden;
  for (int count = 1; text.contains(connect::hidden); ++count) {
    text.replace(text.find(connect::hidden), connect::hidden.size(),
                 fmt::format("{}{}:{}{}{}}}", secret_prefix, values::percent_encode(connector_name),
                             values::percent_encode(setting), is_whole ? "" : ".password",
                             count == 1 ? "" : std::to_string(count)));
  }
  return text;
}

}  // namespace moldau::manifest
