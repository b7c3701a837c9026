#pragma once

#include <string>

#include "connect/stores/offsets.hpp"
#include "core/rt/event.hpp"
#include "core/rt/world.hpp"

namespace moldau::connect {

/// A standalone worker's offsets, in a file that Kafka Connect reads and writes as well. Unlike there, a crash leaves
/// either the old file or the new one.
class file_offset_store final : public offset_store {
 public:
  file_offset_store(rt::world& home, std::string path) : home_(home), path_(std::move(path)) {}

  rt::task<result<void>> start() override;
  rt::task<result<void>> catch_up() override;
  rt::task<result<void>> write(std::vector<offset_table::entry> entries) override;
  rt::task<void> stop() override;

 private:
  rt::world& home_;
  std::string path_;
  /// One write at a time: the file is whole each time.
  bool is_writing_ = false;
  rt::event written_;
};

}  // namespace moldau::connect
