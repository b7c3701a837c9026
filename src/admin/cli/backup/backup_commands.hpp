#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"

namespace moldau::cli {

struct backup_arguments {
  std::string url;
  /// name=value; they win over those of `store_file`.
  std::vector<std::string> store_settings;
  std::string store_file;
  /// Empty: the newest backup.
  std::string id;
  std::vector<std::string> topics;
  std::vector<std::string> excluded;
  std::vector<std::string> topic_settings;
  std::string new_name;
  std::int16_t replication_factor = 0;
  std::size_t keep = 0;
  bool is_full = false;
  bool skips_verification = false;
  bool leaves_acls_out = false;
};

int backup_create(const context& in, const backup_arguments& told);
int backup_list(const context& in, const backup_arguments& told);
/// Reads every object of a backup, and compares it with the catalog. It needs no cluster.
int backup_verify(const context& in, const backup_arguments& told);
int backup_prune(const context& in, const backup_arguments& told);
int backup_restore(const context& in, const backup_arguments& told);

}  // namespace moldau::cli
