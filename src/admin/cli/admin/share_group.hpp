#pragma once

#include <map>
#include <string>

#include "admin/cli/commands.hpp"
#include "admin/cli/text/json_text.hpp"
#include "moldau/client/admin.hpp"

/// The parts of `moldau group` that differ for share groups.
namespace moldau::cli {

/// `if_missing` for a group that doesn't exist.
[[nodiscard]] result<bool> is_share_group(client::admin& admin, const std::string& id, bool if_missing);
/// Errors: the group doesn't exist, or is of another type.
[[nodiscard]] result<void> require_share_group(client::admin& admin, const std::string& id);

/// Prints the group, or appends it to `shown` for JSON output. Returns the exit code.
int describe_share_group(const context& in, client::admin& admin, const client::described_group& group, bool members,
                         json& shown);
int delete_share_offsets(const context& in, client::admin& admin, const group_arguments& told);

}  // namespace moldau::cli
