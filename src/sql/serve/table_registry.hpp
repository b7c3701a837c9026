#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "core/rt/world.hpp"
#include "sql/serve/options.hpp"
#include "sql/serve/served_table.hpp"

namespace moldau::serve {

/// The tables that all users share. It checks no rights. Any thread may call it.
class table_registry {
 public:
  /// Each takes up to two workers.
  static constexpr std::size_t tables_max = 256;

  /// `admin` is the service's own.
  table_registry(rt::world& home, const options& with, client::admin admin)
      : home_(home), options_(with), admin_(std::move(admin)), blocks_(with.memory_bytes, with.data_folder) {}

  /// Starts to load the topic of exactly this name, unless it is served already. Errors: `would_block` at the limit.
  [[nodiscard]] result<std::shared_ptr<served_table>> open(const std::string& name);
  /// Null unless the table is being served or loaded.
  [[nodiscard]] std::shared_ptr<served_table> find(const std::string& name) const;
  /// On the core, every second: updates the warnings, wakes all waiters, and drops unused tables.
  void tick();

  struct totals {
    std::size_t copies = 0;
    std::size_t stale_copies = 0;
    std::size_t rows = 0;
  };
  [[nodiscard]] totals count() const;
  [[nodiscard]] block_store& blocks() { return blocks_; }
  [[nodiscard]] client::admin& admin() { return admin_; }

 private:
  struct entry {
    std::shared_ptr<served_table> table;
    int age_seconds = 0;
    int unused_seconds = 0;
  };

  void start(const std::shared_ptr<served_table>& table);

  rt::world& home_;
  const options& options_;
  client::admin admin_;
  block_store blocks_;
  mutable std::mutex mutex_;
  std::map<std::string, entry> entries_;
};

}  // namespace moldau::serve
