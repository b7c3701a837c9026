#pragma once

#include <functional>
#include <utility>

#include "admin/mirror/site.hpp"

namespace moldau::mirror {

/// Runs `with_sites` in the real world, on a thread of its own, and waits for it.
[[nodiscard]] result<void> run_blocking(const site_options& sites,
                                        const std::function<rt::task<result<void>>(site*, site&)>& work);

/// Makes a command with a result fit `with_sites`.
template <typename T>
rt::task<result<void>> store_result(rt::task<result<T>> work, T& into) {
  MOLDAU_CO_TRY_ASSIGN(into, co_await std::move(work));
  co_return result<void>();
}

}  // namespace moldau::mirror
