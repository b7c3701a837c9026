#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/rt/spawn.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/balance/plan.hpp"
#include "server/broker/wiring/broker_link.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

class control_plane;

/// `moldau.balance.enable`: while this node is the active controller, it fills brokers that have too few replicas, and
/// replaces the replicas of brokers that stay down.
///
/// It starts moves in waves, and waits for reassignments of others. The cluster-wide property
/// `moldau.balance.in.progress` tells the next controller to finish the work and to remove the throttles. Lives on
/// core 0.
class auto_balancer {
 public:
  explicit auto_balancer(control_plane& owner);

  /// Begins the next round if that is due. Call it at least once a second.
  void poll();
  rt::task<void> stop();

 private:
  using image_ptr = std::shared_ptr<const metadata::image>;

  /// The cluster at one image.
  struct survey {
    /// By broker; a partition that moves counts at its target.
    std::map<broker_id, std::size_t> replicas;
    std::set<topic_partition> moving;
    /// Brokers with replicas that don't run, and those of them that have been down for too long.
    std::set<broker_id> down;
    std::set<broker_id> dead;
    /// A broker that may get replicas has less than four fifths of the mean.
    bool has_underfilled = false;
  };
  /// What lasts as long as one term as the active controller.
  struct term {
    leader_epoch epoch = no_leader_epoch;
    std::map<broker_id, rt::time_point> down_since;
    /// The rest of a plan that fills brokers.
    std::vector<balance::move> pending;
    std::vector<balance::move> wave;
    /// A plan was lost with the last controller, or given up while a broker was down.
    bool is_interrupted = true;
    bool was_underfilled = false;
    /// The throttle that this term has set last; -1: none yet.
    std::int64_t throttle_rate = -1;
    rt::time_point next_check{};
    /// The images before this offset lack records of this object.
    offset written_end{0};
    std::string last_warning;
  };

  rt::task<void> run_round();
  [[nodiscard]] survey take_survey(const metadata::image& image);
  rt::task<void> replace_dead(const image_ptr& image, const survey& found);
  rt::task<void> plan_filling(const image_ptr& image);
  /// Asks the brokers for sizes and free space, and plans: a drain of `dead`, or without any a balance.
  rt::task<result<balance::plan>> make_plan(const image_ptr& image, const std::set<broker_id>& dead);
  void start_wave(const metadata::image& image, std::vector<balance::move> moves);
  /// Elects the new preferred leaders, and removes the lists of throttled replicas.
  void end_wave(const metadata::image& image);
  /// Sets or removes the rates and `moldau.balance.in.progress`.
  void set_in_progress(const metadata::image& image, bool is_on);
  /// Runs a function of the controller, unless this node's term has ended.
  template <typename Handler>
  void tell(Handler handler);
  [[nodiscard]] bool is_active() const;
  /// Logs each text once in a row.
  void warn(std::string text);

  control_plane& node_;
  rt::world& world_;
  base::logger log_;
  broker_link link_;
  term term_;
  rt::time_point next_round_{};
  rt::gate running_;
  bool is_in_round_ = false;
  bool stopping_ = false;
};

}  // namespace moldau::broker
