#pragma once

#include "admin/backup/catalog.hpp"
#include "admin/copy/planner.hpp"

namespace moldau::backup {

/// The cluster that a backup holds. The schemas are left out, since they are in its records.
[[nodiscard]] copy::description describe_backup(const catalog& of);

/// The planner's inputs that stay the same during a restore. Each step reads its part of the cluster, and plans that.
struct restore_planner {
  copy::description source;
  copy::mode how = copy::mode::load;

  [[nodiscard]] result<copy::plan> plan(const copy::description& cluster, const copy::ledger& before = {}) const {
    return copy::make_plan(
        {.source = source, .destination = cluster, .before = before, .how = how, .source_name = "the backup"});
  }
};

}  // namespace moldau::backup
