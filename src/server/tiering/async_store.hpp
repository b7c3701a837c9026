#pragma once

#include "core/object_store/store.hpp"
#include "core/rt/task.hpp"

namespace moldau::tiering {

/// One core's access to the object store. The program runs `object_store::client`s on threads of their own; the
/// simulator keeps the objects in memory.
class async_store {
 public:
  virtual ~async_store() = default;

  /// Errors: as `object_store::client`; `timed_out`; `closed`. A request that has failed may still take effect later.
  [[nodiscard]] virtual rt::task<result<object_store::response>> send(object_store::request what) = 0;
  /// Pending and later requests fail with `closed`.
  virtual void close() = 0;
};

}  // namespace moldau::tiering
