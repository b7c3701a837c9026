#include "admin/cli/records/end_watch.hpp"

#include "client/admin/committed_ends.hpp"

namespace moldau::cli {

result<std::map<topic_partition, offset>> read_committed_ends(const client::client_options& cluster,
                                                              std::vector<topic_partition> partitions,
                                                              const std::stop_token& stop) {
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(cluster));
  return client::committed_ends(admin, std::move(partitions)).stopped_by(stop).get();
}

}  // namespace moldau::cli
