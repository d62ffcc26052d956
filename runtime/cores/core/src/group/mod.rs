//! What the members of a space do beside Raft: frames between them, forwarding of proposals, membership changes,
//! checkpoints of the state, recovery, and the protocol with observers.

mod census;
mod checkpoints;
mod coordinator;
pub mod forming;
mod frame;
mod head;
mod head_schedule;
mod log_loss;
mod membership_planner;
pub mod observer;
mod proposals;
mod rebuilding;
mod recovery;

pub use crate::command::Mark;
pub use census::{Census, Findings, STATUS_INTERVAL, STATUS_LIFETIME, Status};
pub use checkpoints::{Agreement, Collector, MARK_EVERY, Marks, Verdict, is_mark_due, statement};
pub use coordinator::{
    Action, Context, Coordinator, Identity, Input, MAX_FORWARDED_BYTES, ProposalError, RaftStatus,
    ReceivedSnapshots,
};
pub use frame::{Frame, LeaderRequest, MAX_FRAME_BYTES, Rejection, generation_of, token};
pub use head::{Head, Place};
pub use head_schedule::{Duty, HeadSchedule, IDLE, duty};
pub use log_loss::{DIVERGED, LocalStatus, Loss, LossDetector};
pub use membership_planner::{Listed, TARGET_VOTERS, VoterTarget};
pub use proposals::{Proposals, Run};
pub use rebuilding::{ReceivedState, Signers, StateAnswer, replay};
pub use recovery::{Recovery, RecoveryError, Survivor, resumed_hard_state};
