//! What a member of a group is to the others: [`terms`], the role that it has now; `change`, how it gets another, and what
//! runs until then; [`slave`], how one finds, joins and follows its master; [`joins`], whom a master lets in; [`elected`],
//! how controllers give it its role.

mod change;
pub mod elected;
pub mod joins;
pub mod slave;
pub mod terms;

pub use change::run;
pub use terms::{Duty, Role};
