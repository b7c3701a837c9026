#pragma once

#include <cstddef>

/// Bounds the buffers with which all TLS connections of the process wait for their peers, who can make that wait last
/// for ever. A connection without a permit moves a few kilobytes at a time. Thread safe.
namespace moldau::security::tls {

/// Default: 10 MiB.
void set_buffer_budget(std::size_t bytes);

/// A share of the budget, until it is destroyed.
class buffer_permit {
 public:
  buffer_permit() = default;
  /// Asks for `large_bytes`, else for `small_bytes`. Large buffers leave a quarter of the budget to small ones.
  buffer_permit(std::size_t large_bytes, std::size_t small_bytes);
  buffer_permit(buffer_permit&& other) noexcept;
  buffer_permit& operator=(buffer_permit&& other) noexcept;
  ~buffer_permit();

  /// 0 if neither size was granted.
  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }

 private:
  std::size_t size_bytes_ = 0;
};

}  // namespace moldau::security::tls
