//! Whether this broker accepts messages now, whichever request carries them.

use store::RoleGeneration;

use crate::base::clock::now_ms;
use crate::base::error::ResponseError;
use crate::base::settings::live_values::FlushMode;
use crate::log::replica::Replica;
use crate::log::role::Role;

/// Makes the checks of [`check_role`] and [`check_unflushed`].
pub(crate) fn check_limits(replica: &Replica) -> Result<(), ResponseError> {
    check_role(replica).and_then(|()| check_unflushed(replica))
}

/// Rejects a write unless this broker is a master with write permission.
#[inline(always)]
pub(crate) fn check_role(replica: &Replica) -> Result<(), ResponseError> {
    check_master(replica)?;
    if !replica.live.may_write(now_ms) {
        let remark = format!("the broker[{}] sending message is forbidden", replica.address().ip());
        return Err(ResponseError::no_permission(remark));
    }
    Ok(())
}

/// Rejects a write unless this broker is a master that is not stopping.
#[inline(always)]
pub(crate) fn check_master(replica: &Replica) -> Result<(), ResponseError> {
    if !replica.role.is_master() {
        // The role generation ends shortly after a master stops accepting writes, so check the role too.
        let was_master = replica.store.role_generation() > RoleGeneration::default()
            || matches!(replica.role.current(), Role::Master(_));
        return Err(if was_master {
            ResponseError::no_longer_master()
        } else {
            ResponseError::master_only()
        });
    }

    if replica.is_stopping() {
        return Err(ResponseError::shutting_down());
    }
    Ok(())
}

/// Rejects a write while synchronous flushes are too far behind.
pub(crate) fn check_unflushed(replica: &Replica) -> Result<(), ResponseError> {
    let unflushed = replica.store.written().saturating_sub(replica.store.flushed_offset());
    if unflushed > replica.config.max_unflushed_bytes && replica.live.load().flush == FlushMode::Sync {
        let remark = format!(
            "[PCBUSY_CLEAN_QUEUE]broker busy, start flow control for a while, {unflushed} bytes not flushed"
        );
        return Err(ResponseError::busy(remark));
    }
    Ok(())
}
