#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

/// Java's JAAS configuration, in which Kafka's users write their SASL credentials. Errors are `invalid_config`. They
/// give a position but quote no text, because a wrong quote can put a password anywhere.
namespace moldau::security::sasl {

enum class login_module : unsigned char { plain, scram, oauthbearer, kerberos, other };

/// `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";`
struct jaas_entry {
  std::string module;
  std::map<std::string, std::string, std::less<>> options;

  [[nodiscard]] login_module kind() const;
  /// Empty if the option isn't set.
  [[nodiscard]] std::string option(std::string_view key) const;

  friend bool operator==(const jaas_entry&, const jaas_entry&) = default;
};

/// Parses the value of `sasl.jaas.config`: one entry or more.
[[nodiscard]] result<std::vector<jaas_entry>> parse_jaas_entries(std::string_view text);

/// A JAAS file's entries by section.
using jaas_file = std::map<std::string, std::vector<jaas_entry>, std::less<>>;

/// Parses `KafkaServer { entries };` and further sections. Java would expand `${...}` in a file; that is refused.
[[nodiscard]] result<jaas_file> parse_jaas_file(std::string_view text);

/// Writes an entry as a value of `sasl.jaas.config`.
[[nodiscard]] std::string to_string(const jaas_entry& entry);

}  // namespace moldau::security::sasl
