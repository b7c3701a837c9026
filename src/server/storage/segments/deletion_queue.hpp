#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"

namespace moldau::storage {

/// Removes a log's `.deleted` files after `file.delete.delay.ms`. Lives on the log's core.
class deletion_queue {
 public:
  /// The removals run in `background`, which the owner drains after `stop`.
  deletion_queue(rt::world& world, rt::gate& background) : world_(world), background_(background) {}
  deletion_queue(const deletion_queue&) = delete;
  deletion_queue& operator=(const deletion_queue&) = delete;

  void add(std::vector<std::string> paths, std::int64_t delay_ms);
  /// Leaves the remaining files to the next start, or to the removal of the folder.
  void stop();

 private:
  struct entry {
    std::vector<std::string> paths;
    rt::time_point due;
  };

  void schedule();
  rt::task<void> remove_due_files();

  rt::world& world_;
  rt::gate& background_;
  std::vector<entry> entries_;
  std::unique_ptr<rt::timer> timer_;
  bool is_stopped_ = false;
};

}  // namespace moldau::storage
