#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "moldau/client/producer.hpp"

namespace moldau::streams {

/// A copy of the open transaction's records, so that they can be sent again in a new one. It is one buffer, because
/// every result passes through here.
class transaction_journal {
 public:
  void add(const client::outgoing_record& record);
  /// In the order of `add`. A record is valid during its call.
  void for_each(const std::function<void(const client::outgoing_record&)>& take) const;
  /// Keeps the memory.
  void clear() { size_ = 0; }
  [[nodiscard]] std::size_t size_bytes() const { return size_; }

 private:
  std::vector<std::byte> bytes_;
  std::size_t size_ = 0;
};

}  // namespace moldau::streams
