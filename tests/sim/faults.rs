//! Fault injection. Each seed enables only some kinds of fault, so that those occur often and overlap.

use protocol::bodies::failover::{AlterSyncStateSet, MemberId};

use crate::ledger::Checked;
use crate::network::CONTROLLERS;
use crate::storage;
use crate::world::{Env, World};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Kill,
    PowerLoss,
    /// All members lose power at once.
    Blackout,
    /// The process pauses with a request in flight.
    Freeze,
    FullDisk,
    Isolation,
    OneWayCut,
    CutFromControllers,
    CutFromMembers,
    NeedlessElection,
    Switchover,
    NewLeader,
    Rebuild,
    FlippedBit,
    LostFile,
    TruncatedFile,
    /// The disk returns to an earlier state.
    Rollback,
    /// Disk writes hang. If the member is a replaceable master, this lasts until it is replaced.
    HangingDisk,
    /// All members restart with full disks, which only a master frees.
    AllDisksFull,
    /// One wall clock, which may be the controllers', is a year ahead from then on.
    ClockJump,
}

/// Each fault with `n`, where one in `n` seeds enables it.
pub const FAULTS: [(Fault, usize); 20] = [
    (Fault::Kill, 2),
    (Fault::PowerLoss, 2),
    (Fault::Blackout, 8),
    (Fault::Freeze, 2),
    (Fault::FullDisk, 4),
    (Fault::Isolation, 2),
    (Fault::OneWayCut, 2),
    (Fault::CutFromControllers, 2),
    (Fault::CutFromMembers, 3),
    (Fault::NeedlessElection, 1),
    (Fault::Switchover, 3),
    (Fault::NewLeader, 3),
    (Fault::Rebuild, 8),
    (Fault::FlippedBit, 3),
    (Fault::LostFile, 4),
    (Fault::TruncatedFile, 4),
    (Fault::Rollback, 2),
    (Fault::HangingDisk, 4),
    (Fault::AllDisksFull, 10),
    (Fault::ClockJump, 4),
];

pub fn inject(world: &mut World) -> Checked {
    let World { env, controllers, members, .. } = world;
    let fault = *env.random.pick(&env.setup.faults);
    let master = controllers.group().and_then(|group| group.master());
    let (victim, other) =
        (master.filter(|_| env.random.one_in(3)).unwrap_or_else(|| env.random_member()), env.random_member());
    let longest = *env.random.pick(&[300, 2_000, 7_000]);
    let span = longest / 2 + env.random_below(longest / 2);
    let (member, until) = (&mut members[victim as usize], env.now + span);
    env.trace(format_args!("FAULT {fault:?} at member {victim} (other: {other}) for {span} ms"));
    env.counts.faults += 1;
    match fault {
        // With a disk already damaged, these would be a second storage fault. Rebuilt controllers also lose the sync
        // state set.
        Fault::PowerLoss | Fault::Blackout | Fault::Rebuild
            if env.faulty_disk.is_some() && (!env.setup.sync_flush || fault == Fault::Rebuild) => {}
        Fault::FlippedBit | Fault::LostFile | Fault::TruncatedFile | Fault::Rollback => {
            storage::damage(world, fault, victim, until)?
        }
        Fault::HangingDisk => {
            member.process.iter_mut().for_each(|process| _ = process.hangs.get_or_insert(env.now..until))
        }
        Fault::AllDisksFull => {
            for member in members {
                member.kill(env);
                member.idle_until = env.now + env.random_below(span);
            }
            env.full_after_epoch = controllers.group().map(|group| group.state.epoch);
        }
        Fault::ClockJump => {
            env.wrong_clock = env.wrong_clock.or(Some(if other == victim { CONTROLLERS } else { victim }))
        }
        Fault::Kill => {
            member.kill(env);
            member.idle_until = until;
        }
        Fault::PowerLoss => lose_power(world, victim, until)?,
        Fault::Blackout => {
            for member in env.members() {
                let until = world.env.now + world.env.random_below(span);
                lose_power(world, member, until)?;
            }
        }
        Fault::Freeze => {
            member.process.iter_mut().for_each(|process| process.report_now(env));
            member.idle_until = member.idle_until.max(until);
        }
        Fault::FullDisk => member.process.iter_mut().for_each(|process| process.full_until = until),
        Fault::Isolation => cut_off(victim, env.members().chain([CONTROLLERS]), until, env),
        Fault::CutFromMembers => cut_off(victim, env.members(), until, env),
        Fault::CutFromControllers => cut_off(victim, [CONTROLLERS], until, env),
        Fault::OneWayCut => env.network.cut(if other == victim { CONTROLLERS } else { other }, victim, until),
        Fault::NeedlessElection => controllers.elect_needlessly(other, env),
        Fault::Switchover => controllers.request_switchover(env),
        Fault::NewLeader => controllers.change_leader(span / 2, env),
        Fault::Rebuild => {
            // A rebuild needs an administrator, so it takes longer than any earlier request stays in flight.
            controllers.rebuild(2_100, env);
            world.overwhelmed |= members.iter().any(|member| member.damaged);
            // The new controllers may repeat an epoch that no member has seen, so any epoch now ends the full disks.
            env.full_after_epoch = env.full_after_epoch.and(Some(0));
            world.below_min_in_sync = true;
        }
    }
    Ok(())
}

/// Targets a window too short to hit by chance: occasionally partitions a member just as the master requests adding it,
/// and delays the controllers' commit.
pub fn on_alter_set(request: &AlterSyncStateSet, env: &mut Env) {
    if let Some((member, _)) = request.level.first().filter(|_| env.is_fault_phase() && env.random.one_in(5))
    {
        env.trace(format_args!("FAULT member {member} is cut off while it is being added"));
        env.counts.faults += 1;
        // The master waits for one lease, and only then sends the heartbeats that can overtake the commit.
        env.commits_stall_until = env.now + env.random_below(2 * env.setup.policy.lease_ms);
        env.network.cut(request.from.member, *member, env.commits_stall_until);
    }
}

fn lose_power(world: &mut World, victim: MemberId, until: u64) -> Checked {
    let World { env, members, .. } = world;
    let others = members.iter().filter(|member| member.damaged && member.id != victim).count();
    world.overwhelmed |=
        !env.setup.sync_flush && (env.setup.policy.min_in_sync == 1 || others > 0 || world.below_min_in_sync);
    let member = &mut members[victim as usize];
    member.lose_power(env);
    member.idle_until = until;
    // The first process after the power loss may die before it has registered.
    if env.random.one_in(3) {
        member.start(env)?;
        member.kill(env);
    }
    Ok(())
}

fn cut_off(victim: MemberId, others: impl IntoIterator<Item = MemberId>, until: u64, env: &mut Env) {
    for other in others {
        env.network.cut(victim, other, until);
        env.network.cut(other, victim, until);
    }
}
