#pragma once

#include "admin/mirror/plain/plain_copier.hpp"
#include "admin/mirror/plain/resume_store.hpp"
#include "admin/mirror/service.hpp"

namespace moldau::mirror {

/// Gives the copier the partitions of `sources` that it lacks, at their resume points. A partition without one gets
/// one first. `plain_options::from` and `restarts` count only if `is_first`; a later partition is copied whole.
[[nodiscard]] rt::task<result<void>> start_plain_partitions(site& source, site& destination, const topic_table& sources,
                                                            const copy_ids& ids, const service_options& options,
                                                            bool is_first, resume_store& store, plain_copier& copier);

}  // namespace moldau::mirror
