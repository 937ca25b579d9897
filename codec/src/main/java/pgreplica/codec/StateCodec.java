package pgreplica.codec;

import pgreplica.instance.Gate;
import pgreplica.node.PendingOperation;
import pgreplica.node.NodeState;
import pgreplica.node.NodeState.Leadership;
import pgreplica.node.NodeState.Leaving;
import pgreplica.node.NodeState.Request;
import pgreplica.node.NodeState.Syncing;
import pgreplica.node.NodeState.LastSent;
import pgreplica.node.Peer;
import pgreplica.node.Planned;
import pgreplica.node.Restarts;
import pgreplica.node.Settings;
import pgreplica.node.Settings.ListedNode;
import pgreplica.node.SyncUse;
import pgreplica.node.WalQuestion;

/**
 * The canonical encoding of a node's state: compared before and after a garbage collection, and between the JVM and the
 * C build. Written only. A test changes each component of each record and expects other bytes.
 */
final class StateCodec {
    private StateCodec() {}

    static void writeNode(ByteWriter out, NodeState state) {
        writeSettings(out, state.settings());
        out.i64(state.random().state());
        RaftStateCodec.write(out, state.raft());
        ClusterCodec.writeState(out, state.cluster());
        Words.writePosition(out, state.applied());
        InstanceCodec.writeRecord(out, state.instance());
        InstanceCodec.writeObservation(out, state.observed());
        out.bool(state.seen());
        out.bool(state.endSeen());
        writeSyncUse(out, state.sync());
        writeGate(out, state.gate());
        writeOperation(out, state.operation());
        out.str(state.hold());
        out.str(state.streamFailure());
        out.map(state.peers(), Words::writeNode, StateCodec::writePeer);
        writeLeadership(out, state.leadership());
        writeLastSent(out, state.lastSent());
        out.map(state.requests(), ByteWriter::i64, StateCodec::writeRequest);
        out.i64(state.nextRequestId());
        out.map(state.questions(), ByteWriter::i64, StateCodec::writeQuestion);
        writeHealth(out, state.health());
        out.map(state.restarts().servers(), Words::writeNode, HostEventCodec::writeServer);
        out.optional(state.restarts().round(), StateCodec::writeRound);
        HostEventCodec.writeOther(out, state.other().cluster());
        out.i64(state.other().seenAtMillis());
        out.i64(state.other().levelAtMillis());
        writePlanned(out, state.planned());
    }

    private static void writePlanned(ByteWriter out, Planned planned) {
        out.u32(planned.patienceMillis());
        out.i64(planned.holdsUntilMillis());
        out.bool(planned.drains());
        out.u8(switch (planned.stopping()) {
            case NO -> 0;
            case WAITS -> 1;
            case HANDS_OVER -> 2;
            case GOES_ON -> 3;
        });
        out.i64(planned.stopAtMillis());
    }

    private static void writeHealth(ByteWriter out, NodeState.Health health) {
        out.i64(health.passedAtMillis());
        out.i64(health.failingSinceMillis());
        out.u32(health.graceMillis());
        out.i64(health.requestedAtMillis());
        out.u32(health.requests());
    }

    private static void writeRound(ByteWriter out, Restarts.Round round) {
        out.list(round.left(), Words::writeNode);
        out.i64(round.sinceMillis());
        out.i64(round.toldMillis());
        out.i64(round.startedMillis());
        out.list(round.done(), Words::writeNode);
    }

    private static void writeSettings(ByteWriter out, Settings settings) {
        Words.writeNode(out, settings.self());
        out.list(settings.listed(), StateCodec::writeListed);
        out.u32(settings.electionTimeoutMillis());
        out.u32(settings.priority());
        out.u32(settings.crashRestartGraceMillis());
        out.i64(settings.maxFailoverLagBytes());
        HostEventCodec.writeSync(out, settings.sync());
        out.bool(settings.witness());
        out.str(settings.version());
        HostEventCodec.writeCollation(out, settings.collation());
        out.bool(settings.beforeStart());
        out.i64(settings.wallClockOffsetMillis());
    }

    private static void writeListed(ByteWriter out, ListedNode node) {
        Words.writeNode(out, node.node());
        out.str(node.host());
        out.u32(node.port());
        out.u32(node.raftPort());
    }

    private static void writeSyncUse(ByteWriter out, SyncUse sync) {
        InstanceCodec.writeSync(out, sync.reading());
        out.str(sync.inForce());
        out.u8(switch (sync.checkpointer()) {
            case UNKNOWN -> 0;
            case LETS_WAIT -> 1;
            case LETS_PASS -> 2;
        });
        out.i64(sync.writtenAtMillis());
        out.i64(sync.secondOf());
        out.i64(sync.askedAtMillis());
        out.i64(sync.patienceMillis());
        out.i64(sync.warnedAtMillis());
    }

    private static void writeGate(ByteWriter out, Gate gate) {
        out.optional(gate.requested(), Words::writeTerm);
        out.optional(gate.sealed(), Words::writeTerm);
        out.bool(gate.stuck());
        Words.writeTimeline(out, gate.following());
        Words.writeTerm(out, gate.followingTerm());
        out.optional(gate.upstream(), Words::writeNode);
    }

    private static void writeOperation(ByteWriter out, PendingOperation operation) {
        Words.writeTimeline(out, operation.promotingTo());
        out.i64(operation.sinceMillis());
        out.i64(operation.movedMillis());
        out.bool(operation.restarting());
        out.u8(HostEventCodec.workNumber(operation.work()));
        out.str(operation.progress());
    }

    private static void writePeer(ByteWriter out, Peer peer) {
        out.bool(peer.connected());
        out.optional(peer.voter(), Words::writeVoter);
        out.str(peer.clusterId());
        out.optional(peer.status(), EnvelopeCodec::writeStatus);
        Words.writeTimeline(out, peer.reached().timeline());
        Words.writeLsn(out, peer.reached().end());
        out.i64(peer.heardAtMillis());
        out.i64(peer.idleSinceMillis());
        out.i64(peer.levelAtMillis());
        out.i64(peer.confirmedAtMillis());
        out.i64(peer.oneWaySinceMillis());
        Words.writeTimeline(out, peer.history().ahead());
        out.optional(peer.history().differsIn(), Words::writeVoter);
        out.bool(peer.history().reusesNumber());
    }

    private static void writeLeadership(ByteWriter out, Leadership leadership) {
        Words.writeTerm(out, leadership.term());
        out.i64(leadership.sinceMillis());
        out.bool(leadership.toldToLead());
        out.i64(leadership.vacancy());
        out.list(leadership.tried(), Words::writeNode);
        out.i64(leadership.triedAtMillis());
        out.i64(leadership.graceSinceMillis());
        out.u32(leadership.rule());
        out.str(leadership.ruleText());
        out.bool(leadership.appointing());
        out.bool(leadership.recordingFork());
        out.optional(leadership.leaving(), StateCodec::writeLeaving);
        out.bool(leadership.lossAllowed());
        writeSyncing(out, leadership.syncing());
        out.i64(leadership.ailingSinceMillis());
    }

    private static void writeLeaving(ByteWriter out, Leaving leaving) {
        Words.writeNode(out, leaving.target());
        out.i64(leaving.sinceMillis());
        Words.writeLsn(out, leaving.written());
    }

    private static void writeSyncing(ByteWriter out, Syncing syncing) {
        out.optional(syncing.target(), ClusterCodec::writeSync);
        out.bool(syncing.demanded());
        out.bool(syncing.proposed());
        Words.writeLsn(out, syncing.appliedAt());
        Words.writeLsn(out, syncing.mustReach());
        out.bool(syncing.reached());
        out.i64(syncing.starvedSinceMillis());
        out.i64(syncing.reliefSinceMillis());
    }

    private static void writeLastSent(ByteWriter out, LastSent told) {
        out.i64(told.leaseUntilMillis());
        out.str(told.leaseWhy());
        out.bool(told.leaseQuorum());
        out.bool(told.closedSeen());
        out.i64(told.statusAtMillis());
        out.str(told.statusKey());
        out.i64(told.publishAtMillis());
        out.str(told.publishedKey());
        out.str(told.settledKey());
        out.i64(told.instructedAtMillis());
        out.str(told.instructionsKey());
        out.str(told.slots());
        out.i64(told.slotsAtMillis());
        out.list(told.admitted(), ByteWriter::str);
        Words.writeTimeline(out, told.checkpointed());
        out.i64(told.identityToldAtMillis());
        out.i64(told.floorAtMillis());
        Words.writeLsn(out, told.floor());
        out.str(told.sync());
        out.i64(told.syncAtMillis());
        out.bool(told.reads());
        out.str(told.collation());
        out.i64(told.looksOftenUntilMillis());
    }

    private static void writeQuestion(ByteWriter out, WalQuestion question) {
        Words.writeNode(out, question.node());
        out.str(question.text());
        out.i64(question.questionId());
        out.i64(question.firstAskedMillis());
        out.i64(question.askedMillis());
        out.str(question.answer());
    }

    private static void writeRequest(ByteWriter out, Request request) {
        out.i64(request.id());
        out.optional(request.origin(), Words::writeNode);
        out.str(request.verb().word());
        out.list(request.arguments(), ByteWriter::str);
        out.i64(request.incarnation());
        out.str(request.refusal());
        out.i64(request.sinceMillis());
    }
}
