#pragma once

#include <functional>

#include "sql/query/engine.hpp"
#include "sql/query/topic_catalog.hpp"

namespace moldau::sql {

/// Runs a query of the catalog's current statement. If it fails because a sample has missed a field or a type, it runs
/// once more with a larger sample. The first rows are held back for that, so the sink gets only one result.
[[nodiscard]] result<void> run_with_resampling(topic_catalog& topics, result_sink& sink,
                                               const std::function<result<void>(result_sink&)>& run);

}  // namespace moldau::sql
