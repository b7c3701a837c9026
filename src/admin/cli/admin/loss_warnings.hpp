#pragma once

#include <map>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "moldau/client/admin.hpp"

/// Warnings about changes that can delete records. Find them before the change, and print them once it is accepted.
namespace moldau::cli {

/// For a topic's settings, or for the brokers' defaults of them.
[[nodiscard]] std::vector<std::string> config_warnings(const context& in, client::admin& admin,
                                                       const client::config_resource& of,
                                                       const std::vector<client::config_change>& changes);
/// A warning for each topic in which Connect or a schema registry keeps its state.
[[nodiscard]] std::map<std::string, std::vector<std::string>> service_topic_warnings(
    const context& in, client::admin& admin, const std::vector<std::string>& topics);
[[nodiscard]] std::string deleted_topic_warning(const std::string& topic);
void print_warnings(const std::vector<std::string>& warnings);

}  // namespace moldau::cli
