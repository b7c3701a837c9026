#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "admin/cli/commands.hpp"
#include "admin/mirror/service.hpp"

/// `moldau mirror --keep-offsets`, and the subcommands of `mirror`.
namespace moldau::cli {

/// The options beside `mirror_arguments`.
struct offset_mirror_arguments {
  bool keeps_offsets = false;
  /// A properties file. The command line overrides it.
  std::string file;
  bool leaves_acls_out = false;
  bool leaves_groups_out = false;
  std::vector<std::string> groups;
  std::vector<std::string> excluded_groups;
  std::vector<std::string> excluded_principals;
  std::optional<std::int64_t> bytes_per_second;
  std::optional<std::int64_t> commit_ms;
  std::optional<std::int64_t> refresh_ms;
  std::string metrics_listener;

  /// Of a subcommand: the source if there are two, and the destination.
  std::vector<std::string> clusters;
  bool is_all = false;
  bool is_forced = false;
  bool keeps_newest_offsets = false;
  bool is_confirmed = false;
  std::string source_cluster;
  std::int64_t wait_s = 300;
};

/// The command line and the file together.
struct offset_mirror_settings {
  mirror::site_options sites;
  mirror::service_options service;

  /// Errors: `invalid_argument`.
  [[nodiscard]] static result<offset_mirror_settings> make(const context& in, const mirror_arguments& told,
                                                           const offset_mirror_arguments& more, bool needs_source);
};

int mirror_with_offsets(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more);
int mirror_status(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more);
int mirror_promote(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more);
int mirror_rejoin(const context& in, const mirror_arguments& told, const offset_mirror_arguments& more);

}  // namespace moldau::cli
