#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::config {

/// Where providers read. What isn't given can't be read: a simulated node has no environment.
struct provider_sources {
  /// A variable of the process's environment; nothing if it isn't set.
  std::function<std::optional<std::string>(const std::string& name)> environment;
  /// A whole file. Errors: a sentence that names the path.
  std::function<result<std::string>(const std::string& path)> read_file;
};

/// Kafka's config providers (KIP-297): put a value that stands elsewhere in the place of `${provider:path:key}` or
/// `${provider:key}`. Those of Kafka are built in, by their class names in `org.apache.kafka.common.config.provider`:
///
/// | class | reads | parameter |
/// |---|---|---|
/// | `EnvVarConfigProvider` | `${env:NAME}` | `allowlist.pattern`: what names must match |
/// | `FileConfigProvider` | `${file:/path/to.properties:key}` | `allowed.paths` |
/// | `DirectoryConfigProvider` | `${dir:/path/to/folder:file}`, the file's whole content | `allowed.paths` |
///
///     MOLDAU_TRY_ASSIGN(const auto providers, config_providers::make(properties, sources));
///     MOLDAU_TRY_ASSIGN(const std::string password, providers.resolve("${file:/run/secrets.properties:password}"));
///
/// Immutable once made, so any thread may use it if the sources allow that. Values are read anew by each call.
class config_providers {
 public:
  using settings = std::map<std::string, std::string, std::less<>>;
  /// What becomes of a reference that names an unknown provider, or something that isn't there.
  enum class missing : unsigned char {
    fails,
    /// It stays in the text as it stands: Kafka Connect's rule.
    stays,
  };

  /// Every reference is missing.
  config_providers() = default;

  /// Takes the providers from `config.providers`, `config.providers.<name>.class` and
  /// `config.providers.<name>.param.*`.
  ///
  /// Errors: `errc::invalid_config` with a sentence (no class, a class that moldau doesn't have, a wrong parameter).
  [[nodiscard]] static result<config_providers> make(const settings& properties, provider_sources sources);

  /// `text` with its references replaced. What is put in isn't looked at again.
  ///
  /// Errors: `errc::invalid_config` with a sentence that names the reference; what a source says of an unreadable file.
  [[nodiscard]] result<std::string> resolve(std::string_view text, missing what = missing::fails) const;

  [[nodiscard]] static bool has_reference(std::string_view text);
  /// Whether this property configures a provider: those aren't resolved themselves.
  [[nodiscard]] static bool is_own_property(std::string_view name);

 private:
  enum class kind : unsigned char { environment, file, directory };
  struct provider {
    kind what = kind::environment;
    /// For names of variables; nothing allows all.
    std::optional<std::string> allowed_names;
    /// Without "." and ".."; nothing allows all.
    std::optional<std::vector<std::string>> allowed_paths;
  };
  struct reference;
  struct found {
    std::optional<std::string> value;
    /// Why there is none.
    std::string reason;
  };

  static result<provider> read_provider(const settings& properties, const std::string& name);
  [[nodiscard]] result<found> look_up(const reference& wanted) const;
  [[nodiscard]] result<found> look_up_variable(const provider& from, const reference& wanted) const;
  [[nodiscard]] result<found> look_up_file(const provider& from, const reference& wanted) const;

  std::map<std::string, provider, std::less<>> providers_;
  provider_sources sources_;
};

}  // namespace moldau::config
