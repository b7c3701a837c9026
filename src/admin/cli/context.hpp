#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/cli/run.hpp"
#include "moldau/client/options.hpp"
#include "moldau/core/result.hpp"

namespace moldau::cli {

inline constexpr int exit_ok = 0;
inline constexpr int exit_failed = 1;
inline constexpr int exit_usage = 2;

enum class output_form : unsigned char { table, json };

/// What every subcommand is told.
struct context {
  const hooks* given = nullptr;
  output_form output = output_form::table;
  std::string bootstrap = "localhost:9092";
  /// `-X name=value`: properties of the client, by Kafka's names.
  std::vector<std::string> properties;
  /// The longest that a call may take.
  std::int64_t timeout_ms = 15'000;
  /// `--command-config`: a client.properties. It wins over the defaults above, and the command line wins over it.
  std::string config_file;
  bool is_bootstrap_given = false;
  bool is_timeout_given = false;
  /// The file is read once, because it may be a pipe.
  mutable std::optional<client::properties> file_properties;
  mutable client::properties file_registry_properties;
  /// `--schema-registry`
  std::string registry_url;

  /// All that was said about the client, together, with the values that its `config.providers` bring.
  [[nodiscard]] result<client::properties> client_properties() const;
  [[nodiscard]] result<client::client_options> client_options() const;
  /// All that was said about the schema registry's client.
  [[nodiscard]] result<client::properties> registry_properties() const;
};

/// How many bytes one answer, or all that waits to be sent, may come to (`fetch.max.bytes`, `buffer.memory`) so that a
/// slow line carries them in that time: by the rate that Kafka's defaults count on, 32 MiB in two minutes.
[[nodiscard]] std::string bytes_within(std::int64_t time_ms);

/// For the client that a command looks for its cluster with: a note says so once no broker has answered for a while. It
/// gives up after `within_ms`.
void note_silence(client::client_options& of, std::int64_t within_ms);

/// Reads what the clients of a command are told, before any of them is made, and gathers the mistakes of all.
class options_reader {
 public:
  /// `fixed` counts whatever was given, which must be right all the same.
  template <typename Options>
  void read(client::properties from, Options& into, const client::properties& fixed = {}) {
    if (const auto given = Options::from_properties(from); !given) add(given.error());
    for (const auto& [name, value] : fixed) from[name] = value;
    auto got = Options::from_properties(from);
    if (!got) return add(got.error());
    into = *std::move(got);
    if constexpr (requires { into.validate(); }) {
      if (const auto valid = into.validate(); !valid) add(valid.error());
    }
  }
  /// Nothing, or `errc::invalid_argument` with every mistake once, a line each.
  [[nodiscard]] result<void> finish() const;

 private:
  void add(const error& why);

  std::vector<std::string> mistakes_;
};

/// Prints `why`, with what to do about it, and gives the exit code.
int report(const error& why, std::string_view doing = {});
/// The same for what went wrong with the cluster of `in`, which is asked again if it couldn't be reached.
int report(const context& in, const error& why, std::string_view doing = {});
/// A mistake in the command line that its grammar doesn't show.
int report_usage(std::string_view sentence);

/// "a=b" taken apart. Errors: `errc::invalid_argument`.
[[nodiscard]] result<std::map<std::string, std::string>> parse_pairs(const std::vector<std::string>& pairs);
/// Reads a client.properties. The keys that such files hold for schema registries go to `of_registry`, if anywhere.
/// Errors: `errc::invalid_argument`.
[[nodiscard]] result<client::properties> read_client_file(const std::string& path,
                                                          client::properties* of_registry = nullptr);
/// Client properties with their references resolved, as Kafka's clients do it by the same `config.providers`.
[[nodiscard]] result<client::properties> with_provided_values(client::properties given);

}  // namespace moldau::cli
