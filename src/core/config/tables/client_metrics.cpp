#include "core/config/tables/tables.hpp"

namespace moldau::config {
namespace {

using namespace table;

// Properties of a subscription to clients' metrics (KIP-714).
constexpr definition client_metrics_table[] = {
    {"interval.ms", int32, "300000", any, medium, cluster_wide, not_built,
     "Milliseconds between two reports of a client."},
    {"match", list, "", any, medium, cluster_wide, not_built,
     "Which clients report: client_id=regex and the like, all of which must match."},
    {"metrics", list, "", any, medium, cluster_wide, not_built, "Prefixes of the metrics that are reported; * is all."},
};

}  // namespace

std::span<const definition> client_metrics_rows() {
  return client_metrics_table;
}

}  // namespace moldau::config
