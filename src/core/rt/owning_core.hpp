#pragma once

namespace moldau::rt {

/// Remembers the core that made it, for assertions. In the simulator, all cores and workers count as one.
class owning_core {
 public:
  [[nodiscard]] bool is_current() const { return owner_ == current(); }

  /// While it lives, this thread counts as `core`. Outside of any, each thread counts as a core of its own.
  class scope {
   public:
    explicit scope(const void* core);
    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;
    ~scope();

   private:
    const void* before_;
  };

 private:
  /// Not inline: a coroutine may resume on another thread, and the compiler would keep the first thread's address.
  [[nodiscard]] static const void* current();

  const void* owner_ = current();
};

}  // namespace moldau::rt
