#pragma once

#include <string>
#include <vector>

#include "admin/backup/workers.hpp"

namespace moldau::backup {

/// Errors: `unsupported_version` if a broker is Apache Kafka's, which takes no batches with their offsets. A broker
/// that doesn't describe its settings to this user passes.
[[nodiscard]] result<void> check_brokers_take_restores(const surroundings& with);

/// The rights that a restore of `backup` needs and the user lacks, as in "Write on the topic 'orders'". The right to
/// create topics and partitions isn't among them, because those requests can be validated.
[[nodiscard]] result<std::vector<std::string>> find_missing_rights(const surroundings& with, const catalog& backup);

/// Whether the backup has a new ACL that grants something to an administrator of the cluster, who may be this user.
[[nodiscard]] result<bool> may_grant_rights(const surroundings& with, const catalog& backup);

}  // namespace moldau::backup
