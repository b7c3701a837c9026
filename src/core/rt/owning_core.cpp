#include "core/rt/owning_core.hpp"

#include <utility>

namespace moldau::rt {
namespace {

const void*& core_of_thread() {
  static constinit thread_local const void* core = nullptr;
  return core;
}

}  // namespace

owning_core::scope::scope(const void* core) : before_(std::exchange(core_of_thread(), core)) {}

owning_core::scope::~scope() {
  core_of_thread() = before_;
}

const void* owning_core::current() {
  const void* const& core = core_of_thread();
  return core != nullptr ? core : static_cast<const void*>(&core);
}

}  // namespace moldau::rt
