#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/config/broker_config.hpp"

namespace moldau::config {

/// Puts a `broker_config` together from static settings and gathers all that is wrong with them. Used once.
struct broker_config_builder {
  broker_config out;
  std::vector<mistake> errors;
  std::vector<mistake> warnings;
  /// Properties that didn't parse: checks that build on them are left out.
  std::set<std::string, std::less<>> broken;

  /// The last one of a name wins.
  void set(std::string name, std::string text, static_origin written, std::size_t line);
  /// References are resolved from `sources`.
  [[nodiscard]] loaded_broker_config finish(const provider_sources& sources);

  /// What `config`, its dynamic layers included, has wrong among properties that may be set at run time.
  [[nodiscard]] static std::vector<mistake> wrong_together(const broker_config& config);
  /// Gives `config` the listeners of its dynamic layer, and returns the parts that it can't use. The inter-broker and
  /// controller listeners always stay as in the file.
  [[nodiscard]] static std::vector<mistake> derive_dynamic_listeners(broker_config& config);
  /// Every text that is set, secrets included; dynamic ones override static ones.
  [[nodiscard]] static settings all_settings(const broker_config& config);

  /// Empty if the property isn't set.
  [[nodiscard]] std::string_view text_of(std::string_view name) const;

 private:
  [[nodiscard]] std::size_t line_of(std::string_view name) const;
  void wrong(std::string_view name, std::string message);
  /// Reports `message` at the first of `names` that is set, at run time before all, unless one of them is broken.
  void require(bool condition, std::initializer_list<std::string_view> names, std::string message);

  void resolve_references(const provider_sources& sources);
  void add_default_listener(const provider_sources& sources);
  void raise_small_segment_size();
  void check_each_setting();
  void check_required();

  // Derived values; broker_config_derive.cpp.
  void derive();
  void derive_protocols();
  void derive_listeners();
  void derive_inter_broker_listener();
  void derive_quorum();

  // broker_config_listeners.cpp. `out` begins with the file's listeners.
  [[nodiscard]] bool is_listener_between_nodes(std::string_view listener) const;
  void override_protocols(std::string_view text);
  void override_listeners(const std::vector<std::string>& entries);
  void advertise_overridden_listeners();

  // Kafka's rules across properties; broker_config_check.cpp.
  void check_together();
  void check_roles();
  void check_advertised();
  void check_logs();
  void check_bounds();
  void check_topic_rules();
  void check_groups();
  // access.cpp
  void check_access();

  // TLS and SASL; listener_security.cpp.
  void read_environment(const provider_sources& sources);
  void check_security();
  void check_wrapped_secrets();
};

}  // namespace moldau::config
