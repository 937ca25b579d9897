package pgreplica.codec;

import java.util.List;
import pgreplica.instance.Gate;
import pgreplica.node.message.Request;
import pgreplica.node.message.Settings;
import pgreplica.node.state.Leadership;
import pgreplica.node.state.Leaving;
import pgreplica.node.state.NodeState;
import pgreplica.node.state.Peer;
import pgreplica.node.state.PendingOperation;
import pgreplica.node.state.Prepared;
import pgreplica.node.state.Reported;
import pgreplica.node.state.Restarts;
import pgreplica.node.state.SyncUse;
import pgreplica.node.state.Syncing;
import pgreplica.node.state.Vacancy;
import pgreplica.node.state.Waiting;
import pgreplica.node.state.WalQuestion;
import pgreplica.node.state.Watch;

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
        writeWatch(out, state.server());
        writeSyncUse(out, state.sync());
        writeGate(out, state.gate());
        writeOperation(out, state.operation());
        writeTold(out, state);
        out.map(state.peers(), Words::writeNode, StateCodec::writePeer);
        writeLeadership(out, state.leadership());
        writeVacancy(out, state.vacancy());
        writeSyncing(out, state.syncing());
        writeReported(out, state.reported());
        out.map(state.requests(), ByteWriter::i64, StateCodec::writeRequest);
        out.i64(state.nextRequestId());
        out.map(state.questions(), ByteWriter::i64, StateCodec::writeQuestion);
        writeHealth(out, state.health());
        out.map(state.restarts().servers(), Words::writeNode, HostEventCodec::writeServer);
        out.optional(state.restarts().round(), StateCodec::writeRound);
        out.bool(state.restarts().wouldNotStart());
        out.list(state.restarts().trials().awaited(), Words::writeNode);
        out.i64(state.restarts().trials().askedMillis());
        out.i64(state.restarts().trials().triedMillis());
        HostEventCodec.writeOther(out, state.other().cluster());
        out.i64(state.other().seenAtMillis());
        out.i64(state.other().levelAtMillis());
        out.bool(state.other().givenUp());
        ArchiveCodec.writeState(out, state.archive());
        writeLeaving(out, state.leaving());
        out.u32(state.patienceMillis());
        writePrepared(out, state.prepared());
        out.i64(state.overload().untilMillis());
        out.bool(state.overload().elsewhere());
        out.i64(state.overload().hereAtMillis());
        out.i64(state.overload().silenceMillis());
        out.i64(state.overload().late().silenceMillis());
        out.i64(state.overload().late().untilMillis());
        out.optional(state.overload().postponed(), (to, postponed) -> {
            RaftCodec.writeMessage(to, postponed.request());
            to.i64(postponed.sinceMillis());
        });
    }

    static void writeLeaving(ByteWriter out, Leaving leaving) {
        out.str(leaving.stage().name());
        out.i64(leaving.holdsUntilMillis());
        if (leaving instanceof Leaving.NotingEnd(var since, var written)) {
            out.i64(since);
            Words.writeLsn(out, written);
        }
        if (leaving instanceof Leaving.StopWaiting(var since, var handoverBegun)) {
            out.i64(since);
            out.bool(handoverBegun);
        }
        if (!(leaving instanceof Leaving.HandingOver handover)) return;
        out.str(handover.cause().name());
        Words.writeNode(out, handover.target());
        Words.writeTerm(out, handover.term());
        out.i64(handover.sinceMillis());
        writeLeaving(out, handover.otherwise());
        if (handover.step() instanceof Leaving.Checkpointing(var askedAt, var formerTook)) {
            out.i64(askedAt);
            out.i64(formerTook);
        } else if (handover.step() instanceof Leaving.AwaitingReplay(var after, var leastBytes, var goal, var goalAt)) {
            out.i64(after.askedAtMillis());
            out.i64(after.formerTookMillis());
            Words.writeLsn(out, goal);
            out.i64(goalAt);
            out.i64(leastBytes);
        } else if (handover.step() instanceof Leaving.Sending(_, var written, var confirmed)) {
            Words.writeLsn(out, written);
            Words.writeLsn(out, confirmed);
        } else if (handover.step() instanceof Leaving.ShuttingDown(var tooFewStreams)) {
            out.bool(tooFewStreams);
        }
    }

    private static void writePrepared(ByteWriter out, Prepared prepared) {
        out.optional(prepared.login(), (to, login) -> {
            Words.writeNode(to, login.node());
            to.i64(login.askedMillis());
            to.bool(login.runs());
            to.optional(login.failure(), ByteWriter::str);
        });
        out.map(prepared.logins(), Words::writeNode, EnvelopeCodec::writeFailure);
        out.map(prepared.triedAt(), Words::writeNode, ByteWriter::i64);
        out.i64(prepared.noStreamSinceMillis());
        out.bool(prepared.noted());
        out.optional(prepared.replaced(), ClusterCodec::writeRequired);
        Words.writeTimeline(out, prepared.quiet());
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
        out.list(settings.listed(), HostEventCodec::writeListed);
        out.u32(settings.electionTimeoutMillis());
        out.u32(settings.priority());
        out.u32(settings.crashRestartGraceMillis());
        out.i64(settings.maxFailoverLagBytes());
        out.u32(settings.lastPrimaryWaitMillis());
        HostEventCodec.writeSync(out, settings.sync());
        out.bool(settings.witness());
        out.str(settings.version());
        HostEventCodec.writeCollation(out, settings.collation());
        out.bool(settings.beforeStart());
        out.i64(settings.wallClockOffsetMillis());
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
        out.i64(operation.ledMillis());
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
        out.bool(peer.reconnected());
        Words.writeTimeline(out, peer.history().ahead());
        out.optional(peer.history().differsIn(), Words::writeVoter);
        out.bool(peer.history().reusesNumber());
        out.optional(peer.refusal(), (to, refusal) -> {
            to.str(refusal.release());
            to.i64(refusal.atMillis());
        });
    }

    private static void writeLeadership(ByteWriter out, Leadership leadership) {
        Words.writeTerm(out, leadership.term());
        out.i64(leadership.sinceMillis());
        out.str(leadership.mandate().origin().name());
        out.bool(leadership.mandate().allowsAnyLoss());
        out.u32(leadership.rule());
        out.str(leadership.ruleText());
        out.bool(leadership.appointing());
        out.i64(leadership.appointedMillis());
        out.bool(leadership.recordingFork());
        out.i64(leadership.fetch().flushed().value());
        out.i64(leadership.fetch().replayed().value());
        out.i64(leadership.fetch().movedMillis());
    }

    private static void writeVacancy(ByteWriter out, Vacancy vacancy) {
        out.i64(vacancy.index());
        out.list(vacancy.tried(), Words::writeNode);
        out.i64(vacancy.triedAtMillis());
        out.i64(vacancy.graceSinceMillis());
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
        out.map(syncing.lags(), Words::writeNode, (to, lag) -> {
            to.i64(lag.sinceMillis());
            Words.writeLsn(to, lag.mark());
            to.i64(lag.markedMillis());
        });
    }

    private static void writeWatch(ByteWriter out, Watch server) {
        out.bool(server.seen());
        out.bool(server.endSeen());
        out.i64(server.ailingSinceMillis());
        out.str(server.hold());
        out.str(server.streamFailure());
        Words.writeTimeline(out, server.followed());
        out.u32(server.failoverSlots());
        out.str(server.zone());
        Words.writeLsn(out, server.writes().commitsEnd());
        out.bool(server.writes().diskWaits());
        out.u32(server.writes().slowWriteMillis());
        out.bool(server.writes().diskLoaded());
        out.u32(server.writes().replayMegabytes());
        Words.writeTimeline(out, server.commits().timeline());
        Words.writeLsn(out, server.commits().end());
        out.bool(server.commits().weaker());
        Words.writeLsn(out, server.told().floor());
        out.i64(server.told().floorAtMillis());
        out.bool(server.told().identity());
        out.str(server.told().collation());
    }

    /** What the host and the standbys were last told. */
    private static void writeTold(ByteWriter out, NodeState state) {
        out.i64(state.fence().untilMillis());
        out.str(state.fence().why());
        out.bool(state.fence().quorum());
        out.bool(state.fence().closedSeen());
        out.str(state.syncAsked().text());
        out.i64(state.syncAsked().atMillis());
        out.bool(state.syncAsked().reads());
        HostActionCodec.writeVouch(out, state.syncAsked().vouched());
        out.u8(InstanceCodec.phaseNumber(state.slots().phase()));
        out.list(state.slots().names(), ByteWriter::str);
        out.i64(state.slots().atMillis());
        out.str(state.slots().logical().list());
        out.str(state.slots().logical().copied());
        out.str(state.slots().logical().uncopied());
        out.list(state.slots().lacks(), (to, lack) -> {
            to.str(lack.node().name());
            to.str(lack.slot());
        });
        out.map(state.instructed().directives(), Words::writeNode, EnvelopeCodec::writeDirective);
        out.i64(state.instructed().atMillis());
        out.list(state.instructed().admitted(), ByteWriter::str);
        Words.writeTimeline(out, state.instructed().checkpointed());
        out.i64(state.looksOftenUntilMillis());
    }

    private static void writeReported(ByteWriter out, Reported reported) {
        out.optional(reported.status(), EnvelopeCodec::writeStatus);
        out.i64(reported.statusAtMillis());
        out.optional(reported.moving(), StateCodec::writeMoving);
        out.i64(reported.publishAtMillis());
        out.optional(reported.settled(), StateCodec::writeSettled);
        out.i64(reported.degradedSinceMillis());
        EnvelopeCodec.writeDeparture(out, reported.departure());
        out.i64(reported.departedAtMillis());
        out.i64(reported.readersUntilMillis());
        out.list(reported.backlogs(), StateCodec::writeBacklog);
        out.map(reported.verdicts(), Words::writeNode, VerbMessages::write);
        out.i64(reported.verdictSentMillis());
        out.map(reported.warmth(), Words::writeNode, ByteWriter::u32);
    }

    private static void writeBacklog(ByteWriter out, Reported.Backlog backlog) {
        out.str(backlog.node().name());
        Words.writeLsn(out, backlog.replayed());
        out.i64(backlog.sinceMillis());
    }

    private static void writeMoving(ByteWriter out, Reported.Moving moving) {
        out.optional(moving.status(), EnvelopeCodec::writeStatus);
        out.bool(moving.leads());
        out.bool(moving.knowsLeader());
        out.bool(moving.paused());
        out.list(List.of(moving.primary(), moving.fenceReason(), moving.syncMode(), moving.syncState()),
                ByteWriter::str);
    }

    private static void writeSettled(ByteWriter out, Reported.Settled settled) {
        out.bool(settled.leads());
        out.u32(settled.rule());
        out.str(settled.ruleText());
        Words.writeTimeline(out, settled.timeline());
        out.bool(settled.forkRecorded());
        out.list(settled.checks(), HostActionCodec::writeRow);
    }

    private static void writeQuestion(ByteWriter out, WalQuestion question) {
        Words.writeNode(out, question.node());
        out.str(WalTexts.of(question.summary()));
        out.i64(question.questionId());
        out.i64(question.firstAskedMillis());
        out.i64(question.askedMillis());
        out.optional(question.answer(), HostEventCodec::writeFinding);
    }

    private static void writeRequest(ByteWriter out, Waiting request) {
        out.i64(request.id());
        out.optional(request.origin(), Words::writeNode);
        RequestCodec.write(out, request.asked());
        out.bool(request.asked() instanceof Request.Unknown unknown && unknown.lacksNode());
        out.bool(request.granted());
        out.i64(request.incarnation());
        out.str(request.refusal().orElse(""));
        out.i64(request.sinceMillis());
        Words.writeTerm(out, request.term());
    }
}
