//! Injects faults into one disk at a time, and models repair from another member.

use std::ops::Range;
use std::path::{Path, PathBuf};

use broker::cluster::role::controller_mode::history;
use protocol::bodies::failover::MemberId;
use replication::epochs::History;
use store::Scrub;
use store::disk::memory::MemoryDisk;
use store::disk::{Create, Disk, read_all};

use crate::faults::Fault;
use crate::ledger::Checked;
use crate::log::{Log, SEGMENT};
use crate::member::Member;
use crate::mutants::Mutant;
use crate::network::Message;
use crate::world::{Env, World};

const DIRECTORIES: [&str; 4] = ["/s", "/s/commitlog", "/s/index", "/s/checksums"];

/// Damages the victim's disk, unless it may hold the only copy of a message, which is outside the fault model.
pub fn damage(world: &mut World, fault: Fault, victim: MemberId, until: u64) -> Checked {
    if !can_tolerate_damage(world, victim) {
        return Ok(());
    }
    let World { env, members, controllers, .. } = world;
    let member = &mut members[victim as usize];
    let Some(process) = &mut member.process else { return Ok(()) };
    // Checksums are written after the flush. Data without checksums is compared with the master's, which the system
    // tests cover.
    process.log.store.flush_now();
    sync_checksums(&member.disk)?;
    process.log.store.enforce_retention(0);
    process.has_scrubbed = false;
    process.scrub = Scrub::default();
    env.faulty_disk = Some((victim, fault));
    env.counts.disk_faults += 1;

    let shown = env.ledger.shown().min(process.log.bytes.len()) as u64;
    if fault == Fault::FlippedBit && shown > 0 && env.random.one_in(3) {
        let at = env.random_below(shown);
        return flip(
            &member.disk,
            &PathBuf::from(format!("/s/commitlog/{:020}", at - at % SEGMENT)),
            at % SEGMENT,
            env,
        );
    }
    member.kill(env);
    member.idle_until = until;
    member.boot += 1;
    damage_files(member, fault, env)?;
    if env.random.one_in(2) {
        env.trace(format_args!("everything restarts"));
        controllers.change_leader(500, env);
        for member in members {
            member.kill(env);
            member.idle_until = env.now + env.random_below(6_000);
        }
    }
    Ok(())
}

/// A flush does not sync them, so a later power loss could leave the damaged data without checksums.
fn sync_checksums(disk: &MemoryDisk) -> Checked {
    let directory = Path::new(DIRECTORIES[3]);
    for name in disk.list(directory)? {
        disk.open(&directory.join(name), Create::No)?.sync()?;
    }
    Ok(disk.sync_dir(directory)?)
}

/// Returns whether the member has a complete and verified log again.
pub fn is_repaired(world: &World, victim: MemberId) -> bool {
    let is_complete = world.controllers.group().is_some_and(|group| group.is_complete(victim));
    world.members[victim as usize].process.as_ref().is_some_and(|process| {
        let store = &process.log.store;
        is_complete && process.caught_up && process.has_scrubbed && !store.is_damaged() && !store.is_unclean()
    })
}

fn can_tolerate_damage(world: &World, victim: MemberId) -> bool {
    let Some(group) = world.controllers.group() else { return false };
    let own = world.members[victim as usize].log();
    let sealed = &own[..own.len() - own.len() % SEGMENT as usize];
    // An unclean election can bring back the records of a former master that no other member has.
    let may_return = world.env.setup.unclean && !group.state.set.contains(&victim);
    let has_copy = |other: &Member| {
        let is_proven = other.process.as_ref().is_some_and(|process| process.caught_up);
        other.id != victim
            && is_proven
            && group.is_complete(other.id)
            && (world.env.setup.policy.min_in_sync > 1 || other.log().starts_with(sealed))
            && (!may_return || other.log().starts_with(own))
    };
    let is_sound = world.env.faulty_disk.is_none() && world.members.iter().all(|member| !member.damaged);
    is_sound
        && !world.overwhelmed
        && !world.below_min_in_sync
        && group.state.unclean.is_empty()
        && world.members.iter().any(has_copy)
}

fn damage_files(member: &mut Member, fault: Fault, env: &mut Env) -> Checked {
    if fault == Fault::Rollback {
        if let Some((disk, log)) = member.snapshot.take() {
            (member.disk, member.last_log) = (disk, log);
        }
        return Ok(());
    }
    let directory = if env.random.one_in(2) { DIRECTORIES[1] } else { *env.random.pick(&DIRECTORIES) };
    let names = member.disk.list(Path::new(directory))?;
    if names.is_empty() {
        return Ok(());
    }
    let path = Path::new(directory).join(env.random.pick(&names));
    let file = member.disk.open(&path, Create::No)?;
    let at = env.random_below(file.len()?.max(1));
    env.trace(format_args!("{fault:?} in {} at {at}", path.display()));
    match fault {
        Fault::FlippedBit => flip(&member.disk, &path, at, env)?,
        Fault::TruncatedFile => file.set_len(at)?,
        _ => member.disk.remove(&path)?,
    }
    if env.breaks(Mutant::NoChecksums) {
        for name in member.disk.list(Path::new(DIRECTORIES[3]))? {
            member.disk.remove(&Path::new(DIRECTORIES[3]).join(name))?;
        }
    }
    Ok(())
}

fn flip(disk: &MemoryDisk, path: &Path, at: u64, env: &mut Env) -> Checked {
    let (file, mut byte) = (disk.open(path, Create::No)?, [0]);
    file.read_at(&mut byte, at)?;
    file.write_at(&[byte[0] ^ 1 << env.random_below(8)], at)?;
    Ok(file.sync()?)
}

/// Returns a copy of a store's files as they are now.
pub fn snapshot(disk: &MemoryDisk) -> MemoryDisk {
    let copy = MemoryDisk::new(1 << 30);
    for directory in DIRECTORIES.map(Path::new) {
        for path in disk.list(directory).unwrap().iter().map(|name| directory.join(name)) {
            let file = copy.open(&path, Create::Fresh).unwrap();
            file.write_at(&read_all(disk, &path).unwrap().unwrap(), 0).unwrap();
            file.sync().unwrap();
        }
        copy.sync_dir(directory).unwrap();
    }
    copy
}

/// Requests each damaged range from a random member.
pub fn request_repair(id: MemberId, log: &Log, env: &mut Env) -> Checked {
    for range in log.store.damaged() {
        log.store.repair(range.clone(), &[])?;
        let (peer, requester_history) =
            (env.random_member(), History { end: range.end, ..history(&log.store) });
        env.send(id, peer, Message::RangeRequest(range, requester_history));
    }
    Ok(())
}

pub fn on_range_request(
    log: &Log,
    range: Range<u64>,
    requester_history: &History,
) -> std::io::Result<Message> {
    let end = history(&log.store).common_end(requester_history).max(range.start);
    Ok(Message::RangeCopy(range.clone(), log.store.read_verified(range.start..end)?))
}
