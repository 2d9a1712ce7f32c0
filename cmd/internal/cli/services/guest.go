package services

import (
	"errors"
	"log/slog"
	"net"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/ceremony/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/services/courier"
	"github.com/hutong-project/hutong/node/services/guest"
	"github.com/hutong-project/hutong/trust"
)

// GuestCommand returns `hutong guest`.
func GuestCommand() *cobra.Command {
	c := cli.Command("guest --dir DIR --node URL --listen ADDRESS --platform URL --askers CODES", cobra.NoArgs,
		"Answer questions for a hosted jurisdiction, unreadably for its host")
	dir := cli.RequiredFlag(c, "dir", "the jurisdiction's key directory; the list keys may be absent")
	node := new(string)
	nodeclient.Flag(c.Flags(), node, "address of a node that serves offline packs")
	cli.Require(c, "node")
	listen := cli.RequiredFlag(c, "listen", "host:port to which the host posts questions")
	platform := cli.RequiredFlag(c, "platform", "loopback URL of the platform that answers the opened questions")
	askers := c.Flags().StringSlice("askers", nil, "codes of the provinces that may ask")
	cli.Require(c, "askers")
	listenOn := tlcpServerFlags(c, func(address string) (net.Listener, error) { return net.Listen("tcp", address) })
	cli.Does(c, func([]string) error {
		if u, err := url.Parse(*platform); err != nil || !net.ParseIP(u.Hostname()).IsLoopback() {
			return errors.New("--platform receives personal data: want a loopback address, such as http://127.0.0.1:8300/questions")
		}
		p, err := province.LoadSigned(*dir, verifierOf(c))
		if err != nil {
			return err
		}
		cfg := guest.Config{
			Own: p.Code, National: p.National, Platform: courier.Platform(*platform),
			Logger: cli.ServiceLog(c, slog.LevelInfo),
		}
		for _, text := range *askers {
			code, err := trust.ParseProvince(text)
			if err != nil {
				return err
			}
			cfg.Askers = append(cfg.Askers, code)
		}
		guard, err := cli.ReadGuard(c)
		if err != nil {
			return err
		}
		if cfg.Sealer, err = p.Sealer(guard); err != nil {
			return err
		}
		if cfg.Node, err = nodeclient.Open(*node); err != nil {
			return err
		}
		l, err := listenOn(*listen, guard)
		if err != nil {
			return err
		}
		cfg.Logger.Info("serving", "http", l.Addr().String())
		return guest.Run(c.Context(), l, cfg)
	})
	return signedService(c, []string{"node", "platform", "askers"}, "province.json", province.NationalFile)
}
