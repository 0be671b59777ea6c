// Package election elects the leading master and finds it.
//
// A Group contains the candidates and watchers at a path of a ZooKeeper ensemble. Each master has an ephemeral node
// json.info_NNNNNNNNNN with its MasterInfo, and the one with the lowest number leads. The nodes have the format of
// Mesos (src/zookeeper/group.cpp, src/master/{contender,detector}), so its tools also find these masters.
//
// A leader that was disconnected or suspended may not know yet that it was replaced. Therefore every leader has an
// epoch that is higher than those of all previous leaders. All its writes and messages contain this epoch, and
// receivers that know a higher one reject them. A second leader is therefore harmless.
package election
